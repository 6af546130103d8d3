"""A small MQTT 3.1.1 and 5 client that shows every packet, and the packets themselves."""
import collections
import socket
import struct

from .waiting import TIMEOUT

(CONNECT, CONNACK, PUBLISH, PUBACK, PUBREC, PUBREL, PUBCOMP, SUBSCRIBE, SUBACK, UNSUBSCRIBE, UNSUBACK, PINGREQ,
 PINGRESP, DISCONNECT) = range(1, 15)
NOT_AUTHORIZED, UNAVAILABLE, TAKEN_OVER, QUOTA_EXCEEDED, BAD_PAYLOAD = 0x87, 0x88, 0x8e, 0x97, 0x99

Packet = collections.namedtuple("Packet", "kind flags body")
Ack = collections.namedtuple("Ack", "kind id reason")


def as_bytes(text):
    return text.encode() if isinstance(text, str) else text


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def string(text):
    return struct.pack(">H", len(as_bytes(text))) + as_bytes(text)


def packet(kind, body=b"", flags=0):
    flags |= 2 if kind in (PUBREL, SUBSCRIBE, UNSUBSCRIBE) else 0
    return bytes([kind << 4 | flags]) + varint(len(body)) + body


def properties(version, data=b""):
    return varint(len(data)) + data if version == 5 else b""


def connect(version=5, client_id="device", user=None, password=None, keep_alive=0, clean=True, props=b"",
            will=None):
    if password is not None and user is None:
        user = "device"
    flags = clean << 1 | (will is not None) << 2 | (user is not None) << 7 | (password is not None) << 6
    head = string("MQIsdp" if version == 3 else "MQTT") + struct.pack(">BBH", version, flags, keep_alive)
    words = string(client_id) + (properties(version) + string(will[0]) + string(will[1]) if will else b"")
    words += b"".join(string(word) for word in (user, password) if word is not None)
    return packet(CONNECT, head + properties(version, props) + words)


def publish(version, topic, payload, qos=1, number=1, retain=False, duplicate=False, props=b""):
    body = string(topic) + (struct.pack(">H", number) if qos else b"") + properties(version, props)
    return packet(PUBLISH, body + as_bytes(payload), duplicate << 3 | qos << 1 | retain)


class Connection:
    """Packets on a connected socket, for either side."""

    def __init__(self, connected):
        self.socket = connected
        self.input = b""

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.socket.close()

    def send(self, *packets):
        self.socket.sendall(b"".join(packets))

    def read(self):
        """The next packet; None at the end of the connection. A timeout loses no bytes."""
        while True:
            last = next((at for at, byte in enumerate(self.input[1:5], 1) if byte < 128), None)
            if last:
                end = last + 1 + sum((byte & 127) << 7 * at for at, byte in enumerate(self.input[1:last + 1]))
                if len(self.input) >= end:
                    found = Packet(self.input[0] >> 4, self.input[0] & 15, self.input[last + 1:end])
                    self.input = self.input[end:]
                    return found
            try:
                more = self.socket.recv(4096)
            except ConnectionResetError:
                more = b""
            if not more:
                return None
            self.input += more

    def read_to_end(self):
        """All packets until the other side closes the connection."""
        return list(iter(self.read, None))


class Client(Connection):
    """Connects to a port of loopback. `reason` is that of the CONNACK; None: there was none."""

    def __init__(self, port, version=5, context=None, **options):
        connected = socket.create_connection(("127.0.0.1", port), timeout=TIMEOUT)
        connected.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        super().__init__(context.wrap_socket(connected, server_hostname="127.0.0.1") if context else connected)
        self.version = version
        self.number = 0
        self.send(connect(version, **options))
        self.connack = self.read()
        assert self.connack is None or self.connack.kind == CONNACK, self.connack
        self.reason = self.connack and self.connack.body[1]

    def next_number(self):
        self.number = self.number % 65535 + 1
        return self.number

    def start(self, messages, qos=1, **options):
        """Send pairs of topic and payload without waiting. Returns their packet identifiers."""
        numbered = [(self.next_number(), *message) for message in messages]
        self.send(*(publish(self.version, topic, payload, qos, number, **options)
                    for number, topic, payload in numbered))
        return [number for number, _, _ in numbered]

    def ack(self):
        found = self.read()
        if found is None or found.kind == DISCONNECT:
            raise ConnectionResetError(f"the server closed the connection: {found}")
        assert found.kind in (PUBACK, PUBREC, PUBCOMP), found
        return Ack(found.kind, struct.unpack_from(">H", found.body)[0], found.body[2] if len(found.body) > 2 else 0)

    def publish_all(self, messages, window=1000):
        """Publish with QoS 1, and check the order of the PUBACKs. Returns their reasons."""
        messages, reasons = list(messages), []
        for at in range(0, len(messages), window):
            for number in self.start(messages[at:at + window]):
                ack = self.ack()
                assert ack[:2] == (PUBACK, number), (ack, number)
                reasons.append(ack.reason)
        return reasons

    def publish(self, topic, payload):
        return self.publish_all([(topic, payload)])[0]

    def subscribe(self, *filters, qos=0):
        """Returns the granted QoS of each filter."""
        head = struct.pack(">H", self.next_number()) + properties(self.version)
        self.send(packet(SUBSCRIBE, head + b"".join(string(text) + bytes([qos]) for text in filters)))
        found = self.read()
        assert found.kind == SUBACK and found.body.startswith(head), found
        return list(found.body[len(head):])

    def ping(self):
        self.send(packet(PINGREQ))
        assert self.read() == Packet(PINGRESP, 0, b"")
