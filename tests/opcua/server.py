"""An OPC UA server on loopback, built on asyncua. tests/harness/opcua.py describes its arguments and its output.

asyncua ends a page of history without a continuation point, ignores the sampling interval, and never marks an
overflow. It has the variable Plant/Line/Tick. Its options are `image`, and:

    history=N    keep the last N ticks as history
    rate=N       count this many times a second, instead of four
    behind=N     make the source's clock N seconds behind the server's
"""
import asyncio
import datetime
import itertools
import sys
import time

from asyncua import Server, ua
from asyncua.crypto.permission_rules import User, UserRole


class Users:
    def get_user(self, _server, username=None, password=None, certificate=None):
        return User(role=UserRole.User) if (username, password) == ("historian", "example") else None


def date(ms):
    return datetime.datetime(1970, 1, 1, tzinfo=datetime.timezone.utc) + datetime.timedelta(milliseconds=ms)


async def count(server, tick, rate, behind):
    number, last = 0, time.time_ns() // 10**6
    while True:
        # A busy machine gets as many ticks as an idle one.
        last += 1000 // rate
        await asyncio.sleep(max(last / 1000 - time.time(), 0))
        print("tick", number, last, flush=True)
        await server.write_attribute_value(tick.nodeid, ua.DataValue(
            ua.Variant(float(number)), SourceTimestamp=date(last - 1000 * behind), ServerTimestamp=date(last)))
        number += 1
        if number == 1:
            print("ready", flush=True)


async def film(image, sizes):
    for number in itertools.count():
        await image.write_value(bytes([number % 256]) * sizes[0])
        await asyncio.sleep(1)


async def main(port, history=0, rate=4, behind=0, image=0):
    server = Server(user_manager=Users())
    await server.init()
    await server.set_application_uri("urn:example:plc")
    server.set_endpoint(f"opc.tcp://127.0.0.1:{port}")
    server.set_security_policy([ua.SecurityPolicyType.Basic256Sha256_SignAndEncrypt])
    await server.load_certificate("server.der")
    await server.load_private_key("server.key.der")
    space = await server.register_namespace("urn:example:plant")
    plant = await server.nodes.objects.add_folder(space, "Plant")
    line = await plant.add_folder(space, "Line")
    tick = await line.add_variable(space, "Tick", -1.0)
    async with server:
        if history:
            await server.historize_node_data_change(tick, period=None, count=history)
        sizes = [4, image * 1024]
        tasks = [asyncio.create_task(film(await line.add_variable(space, "Image", b""), sizes))] if image else []
        tasks.append(asyncio.create_task(count(server, tick, rate, behind)))
        while await asyncio.to_thread(sys.stdin.read, 1):
            sizes.reverse()
        for task in tasks:
            task.cancel()


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1], **{word.split("=")[0]: int(word.split("=")[1]) for word in sys.argv[2:]}))
