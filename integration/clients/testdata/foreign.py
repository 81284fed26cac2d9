"""Reads a topic by the websockets package, which connects again by itself."""
import asyncio, json, sys
import websockets

async def main():
    cursor = "earliest"
    while True:
        try:
            url = sys.argv[1].replace("http", "ws") + "/v1/events?topic=foreign&after=" + cursor
            async with websockets.connect(url, subprotocols=["pushd.v1.json"]) as socket:
                async for message in socket:
                    event = json.loads(message).get("event")
                    if event:
                        cursor = event["cursor"]
                        print("websockets", event["data"]["n"], flush=True)
        except (OSError, websockets.WebSocketException):
            await asyncio.sleep(0.1)

asyncio.run(main())
