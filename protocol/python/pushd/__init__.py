"""The pushd client: publish, subscribe, consume, create tokens and verify webhooks.

    client = pushd.Client("http://127.0.0.1:7340")
    client.publish("orders.eu", {"item": "coffee"})
    for event in client.subscribe("orders.*", after="earliest"):
        print(event.topic, event.offset, event.data)

The calls of Client block, and threads may share it. AsyncClient is for asyncio, and also writes and reads resumable
streams. Retries and gaps are reported to the logger "pushd".
"""

from ._aio.client import AsyncClient
from ._aio.stream_reader import StreamReader
from ._aio.subscription import AsyncSubscription
from ._client import Client
from ._errors import DeadLetter, Error, InvalidArgument, Retry
from ._events import Event, Gap, LeasedEvent, Published, Scheduled
from ._subscription import Subscription
from ._tokens import create_token, escape_segment
from ._webhooks import Delivery, verify_webhook

__version__ = "0.15.0"

__all__ = [
    "AsyncClient",
    "AsyncSubscription",
    "Client",
    "DeadLetter",
    "Delivery",
    "Error",
    "Event",
    "Gap",
    "InvalidArgument",
    "LeasedEvent",
    "Published",
    "Retry",
    "Scheduled",
    "StreamReader",
    "Subscription",
    "create_token",
    "escape_segment",
    "verify_webhook",
]
