"""The pushd client: publish, subscribe, consume, create tokens and verify webhooks.

    client = pushd.Client("http://127.0.0.1:7340")
    client.publish("orders.eu", {"item": "coffee"})
    for event in client.subscribe("orders.*", after="earliest"):
        print(event.topic, event.offset, event.data)

Calls block, and a client may be shared by threads. Retries and gaps are reported to the logger "pushd".
"""

from ._client import Client
from ._errors import DeadLetter, Error, InvalidArgument, Retry
from ._events import Event, Gap, LeasedEvent, Published, Scheduled
from ._subscription import Subscription
from ._tokens import create_token, escape_segment
from ._webhooks import Delivery, verify_webhook

__version__ = "0.10.1"

__all__ = [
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
    "Subscription",
    "create_token",
    "escape_segment",
    "verify_webhook",
]
