// Publishes {"n": 0} and so on with MQTT.js: node publish.js MODULE URL LEVEL QOS TOPIC COUNT CA
const [module_, url, level, qos, topic, count, ca] = process.argv.slice(2);
const client = require(module_).connect(url, {
    protocolId: level === "3" ? "MQIsdp" : "MQTT",
    protocolVersion: Number(level),
    ca: require("fs").readFileSync(ca),
    reconnectPeriod: 0,
});
let left = Number(count);

function fail(error) {
    console.error(error);
    process.exit(1);
}

client.on("error", fail);
client.on("close", () => left > 0 && fail("the connection was closed"));
client.on("connect", () => {
    for (let n = 0; n < Number(count); n++) {
        client.publish(topic, JSON.stringify({n}), {qos: Number(qos)}, (error) => {
            if (error) fail(error);
            if (--left === 0) client.end();
        });
    }
});
