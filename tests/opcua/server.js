// An OPC UA server on loopback that behaves like a small PLC, built on node-opcua.
// tests/harness/opcua.py describes its arguments, its variables and its output.
const fs = require("fs");
const [port, ...words] = process.argv.slice(2);
const option = { clock: 0, shift: 0, sensors: 0 };
for (const [name, value] of words.map((word) => word.split("="))) option[name] = Number(value);

// The library has to find the wrong clock when it is loaded.
if (option.clock) {
    const now = Date.now;
    Date.now = () => now() + option.clock * 1000;
    globalThis.Date = new Proxy(Date, { construct: (real, given) => new real(...(given.length ? given : [Date.now()])) });
}
const ua = require("node-opcua");
const { StatusCodes, VariantArrayType } = ua;

let plantNamespace;
let lastId = 1000000 + option.shift;

function addFolder(parent, name) {
    return plantNamespace.addFolder(parent, { browseName: name, nodeId: `i=${++lastId}` });
}

// `more` may have the keys of a variant, a status, a time, and the data type that the variable declares.
function add(folder, name, dataType, value, { status = StatusCodes.Good, time = new Date(), declared, ...more } = {}) {
    const node = plantNamespace.addVariable({
        componentOf: folder, browseName: { name, namespaceIndex: plantNamespace.index }, nodeId: `i=${++lastId}`,
        dataType: declared ?? dataType, valueRank: more.dimensions?.length ?? (more.arrayType ? 1 : -1),
        minimumSamplingInterval: 0,
    });
    node.setValueFromSource({ dataType, value, arrayType: VariantArrayType.Scalar, ...more }, status, time);
    return node;
}

function addTypes(folder) {
    const values = {
        Boolean: true, SByte: -128, Byte: 255, Int16: -32768, UInt16: 65535, Int32: -(2 ** 31), UInt32: 2 ** 32 - 1,
        Int64: [0x80000000, 1], UInt64: [0xffffffff, 0xfffffffe], Float: 21.3, Double: -1234.56789e-30,
        String: 'rye "dark", 2 kg', DateTime: new Date("2019-03-01T00:00:00Z"),
        Guid: "01020304-0506-0708-0910-111213140000", ByteString: Buffer.from([1, 254]), XmlElement: "<a/>",
        NodeId: ua.coerceNodeId("ns=1;i=85"), ExpandedNodeId: ua.coerceExpandedNodeId("ns=1;i=86"),
        StatusCode: StatusCodes.BadTimeout, QualifiedName: new ua.QualifiedName({ name: "Oven" }),
        LocalizedText: new ua.LocalizedText({ locale: "de", text: "Tür" }),
    };
    for (const [type, value] of Object.entries(values)) add(folder, type, type, value);
    add(folder, "Enumeration", "Int32", ua.ServerState.Suspended, { declared: "ServerState" });
}

async function addShapes(space, folder) {
    const field = (name, dataType, valueRank = -1) => ({ name, dataType: ua.resolveNodeId(dataType), valueRank });
    const define = (browseName, partialDefinition) => {
        const type = plantNamespace.createDataType({ browseName, isAbstract: false, subtypeOf: "Structure", partialDefinition });
        const encoding = plantNamespace.addObject({
            browseName: { name: "Default Binary", namespaceIndex: 0 }, typeDefinition: "DataTypeEncodingType",
        });
        type.addReference({ referenceType: "HasEncoding", nodeId: encoding.nodeId });
        return type;
    };
    const motor = define("Motor", [field("Rpm", "Int32"), field("Amps", "Float", 1)]);
    const drive = define("Drive", [field("On", "Boolean"), field("Name", "String"), field("Motor", motor.nodeId)]);
    delete space.$$extraDataTypeManager; // It was built before these types existed.
    await ua.ensureDatatypeExtracted(space);

    const array = { arrayType: VariantArrayType.Array };
    const motors = [{ rpm: 1450, amps: [3.5, 3.25] }, { rpm: -7, amps: [0.1] }];
    add(folder, "Zones", "Double", [180.5, 181.5, 179], array);
    add(folder, "Names", "String", ["left", "right"], array);
    add(folder, "Matrix", "Int16", [1, 2, 3, 4, 5, 6], { arrayType: VariantArrayType.Matrix, dimensions: [2, 3] });
    add(folder, "Drive", "ExtensionObject", space.constructExtensionObject(drive, { on: true, name: "main", motor: motors[0] }),
        { declared: drive.nodeId });
    add(folder, "Motors", "ExtensionObject", motors.map((each) => space.constructExtensionObject(motor, each)),
        { declared: motor.nodeId, ...array });
    add(folder, "km/h, 100%", "Double", 88);
}

// Calls `change` now and at each interval, with a number that counts from `first`, and reports each call.
function repeat(what, first, interval, change) {
    let number = first;
    const step = () => {
        const time = new Date();
        console.log(what, String(number), String(time.getTime()));
        change(number++, time);
    };
    step();
    setInterval(step, interval);
}

async function addPlant(space) {
    const set = (node, value, time) => node.setValueFromSource({ dataType: ua.DataType.Double, value }, StatusCodes.Good, time);
    const plant = addFolder(space.rootFolder.objects, "Plant");
    let folder = addFolder(plant, "Quality");
    add(folder, "Broken", "Double", 0, { status: StatusCodes.BadSensorFailure });
    add(folder, "Doubtful", "Double", 4.5, { status: StatusCodes.UncertainLastUsableValue });
    add(folder, "Overridden", "Double", 7, { status: StatusCodes.GoodLocalOverride });
    addTypes(addFolder(plant, "Types"));
    await addShapes(space, addFolder(plant, "Shapes"));

    folder = addFolder(plant, "Line");
    const tick = add(folder, "Tick", "Double", 0);
    const spare = add(folder, "Spare", "Double", 1);
    add(folder, "Setpoint", "Double", 250, { time: new Date(Date.now() - 3600 * 1000) });
    if (option.history) space.installHistoricalDataNode(tick, { maxOnlineValues: 100000 });
    let isImageLarge = false;
    if (option.image) {
        const image = add(folder, "Image", "ByteString", Buffer.alloc(4));
        repeat("image", 0, 1000, (number) => image.setValueFromSource({
            dataType: ua.DataType.ByteString, value: Buffer.alloc(isImageLarge ? option.image * 1024 : 4, number % 256),
        }));
    }
    const sensors = [];
    for (let i = 0; i < option.sensors; i++) {
        if (i % 100 === 0) folder = addFolder(plant, `Press${i / 100}`);
        sensors.push(add(folder, `Sensor${i % 100}`, "Double", 0));
    }
    repeat("tick", 0, 250, (number, time) => set(tick, number, time));
    repeat("round", 1, 1000, (number, time) => sensors.forEach((node, i) => set(node, number + i, time)));
    const obey = (command) => (String(command) === "i" ? (isImageLarge = !isImageLarge) : space.deleteNode(spare));
    process.stdin.on("data", obey).on("end", () => process.exit());
}

async function main() {
    const trusted = fs.existsSync("trusted.der") && fs.readFileSync("trusted.der");
    fs.rmSync("pki", { recursive: true, force: true });
    fs.mkdirSync("pki/own/private", { recursive: true });
    fs.copyFileSync("server.key", "pki/own/private/private_key.pem");
    const certificates = new ua.OPCUACertificateManager({ rootFolder: "pki", automaticallyAcceptUnknownCertificate: !trusted });
    await certificates.initialize();
    if (trusted) await certificates.trustCertificate(trusted);

    const server = new ua.OPCUAServer({
        port: Number(port), host: "127.0.0.1", hostname: "127.0.0.1", serverInfo: { applicationUri: "urn:example:plc" },
        certificateFile: "server.pem", privateKeyFile: "server.key",
        serverCertificateManager: certificates, userCertificateManager: certificates,
        securityModes: [ua.MessageSecurityMode.SignAndEncrypt, ...(option.open ? [ua.MessageSecurityMode.None] : [])],
        allowAnonymous: Boolean(option.open),
        userManager: { isValidUser: (user, password) => user === "historian" && password === "example" },
        serverCapabilities: option.stock ? undefined : {
            maxSessions: 20, maxMonitoredItems: 200000, maxMonitoredItemsPerSubscription: 1000,
            maxSubscriptions: 200, maxSubscriptionsPerSession: 100, minSupportedSampleRate: 0,
            operationLimits: { maxNodesPerBrowse: 50, maxNodesPerRead: 100, maxMonitoredItemsPerCall: 500, maxNodesPerHistoryReadData: 10 },
        },
    });
    await server.initialize();
    const space = server.engine.addressSpace;
    for (let i = 0; i < option.shift; i++) space.registerNamespace(`urn:example:other${i}`);
    plantNamespace = space.registerNamespace("urn:example:plant");
    await addPlant(space);
    await server.start();
    console.log("ready");
}

main();
