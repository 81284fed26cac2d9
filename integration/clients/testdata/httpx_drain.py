"""Reads one response over HTTP/2 with httpx, and prints it. Arguments: the authority's file, a URL and an Accept header."""

import ssl
import sys

import httpx


def main(authority: str, url: str, accept: str) -> None:
    trust = ssl.create_default_context(cafile=authority)
    with httpx.Client(http2=True, verify=trust, timeout=120, trust_env=False) as client:
        response = client.get(url, headers={"Accept": accept})
        print(response.http_version, response.status_code, response.text)


main(*sys.argv[1:])
