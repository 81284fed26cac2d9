"""Tests the guide's app.py as its user would: each test has its own TestClient, and so its own event loop."""

import unittest
from uuid import uuid4

from app import app
from fastapi.testclient import TestClient


class Answers(unittest.TestCase):
    def ask_and_stop(self) -> None:
        with TestClient(app) as http:
            url = "/answers/" + http.post("/answers?prompt=Word").json()
            http.delete(url).raise_for_status()
            response = http.get(url)
        self.assertEqual(response.text, 'data: {"restart": true}\n\ndata: {"end": "stopped"}\n\n')
        self.assertEqual(response.headers["X-Accel-Buffering"], "no")

    def test_a_first_answer(self) -> None:
        self.ask_and_stop()

    def test_a_second_answer(self) -> None:
        self.ask_and_stop()

    def test_an_unknown_answer_has_failed(self) -> None:
        with TestClient(app) as http:
            response = http.get(f"/answers/{uuid4()}")
        self.assertEqual(response.text, 'data: {"restart": true}\n\ndata: {"end": "failed"}\n\n')


unittest.main()
