"""How a node is addressed, directly or through a proxy."""

import base64
import ssl
from contextlib import suppress
from urllib.parse import SplitResult, unquote, urlsplit
from urllib.request import getproxies, proxy_bypass

from . import _arguments
from ._errors import InvalidArgument
from ._steps import Send

IDLE_SECONDS = 30.0  # after which a connection is not reused
MAX_RESPONSE_BYTES = 64 << 20
USER_AGENT = "pushd-python/1"  # some firewalls reject a request without one


class Route:
    def __init__(self, url: str, ssl_context: ssl.SSLContext | None) -> None:
        self.url = url
        self.parts = urlsplit(url)
        self.secure = self.parts.scheme == "https"
        self.ssl_context = ssl_context
        self.proxy = _proxy_for(self.parts)

    def headers(self, send: Send) -> dict[str, str]:
        headers = {"User-Agent": USER_AGENT} | send.request.headers
        if send.token:
            headers["Authorization"] = "Bearer " + send.token
        return headers | _proxy_headers(self.proxy) if self.proxy and not self.secure else headers

    def tunnel_headers(self) -> dict[str, str] | None:
        """Returns the headers of the CONNECT request, or None if there is no tunnel."""
        return {"User-Agent": USER_AGENT} | _proxy_headers(self.proxy) if self.proxy and self.secure else None


def routes(url: object, ssl_context: ssl.SSLContext | None) -> list[Route]:
    """Checks these arguments of a client, and returns a route per node."""
    urls = _arguments.node_urls(url)
    secure = any(url.startswith("https:") for url in urls)
    if ssl_context is not None and not (secure and isinstance(ssl_context, ssl.SSLContext)):
        raise InvalidArgument("ssl_context must be an ssl.SSLContext, and needs an https:// URL")
    if secure and not ssl_context:
        ssl_context = ssl.create_default_context()
    return [Route(url, ssl_context) for url in urls]


def _proxy_for(node: SplitResult) -> SplitResult | None:
    """Returns the proxy that HTTP_PROXY, HTTPS_PROXY and NO_PROXY select."""
    url = getproxies().get(node.scheme)
    loopback = _arguments.LOOPBACK.match(node.netloc if node.port else node.netloc + ":80")
    if not url or loopback or proxy_bypass(node.netloc):
        return None
    with suppress(ValueError):
        proxy = urlsplit(url if "://" in url else "http://" + url)
        if proxy.scheme == "http" and proxy.hostname and proxy.port != 0:
            return proxy
    raise InvalidArgument(f"{node.scheme.upper()}_PROXY must be an http:// URL, unless NO_PROXY has {node.hostname}")


def _proxy_headers(proxy: SplitResult) -> dict[str, str]:
    if proxy.username is None:
        return {}
    credentials = unquote(f"{proxy.username}:{proxy.password or ''}")
    return {"Proxy-Authorization": "Basic " + base64.b64encode(credentials.encode()).decode()}
