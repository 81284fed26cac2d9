"""AsyncClient, which drives the shared rules on an event loop. Only http and connector import aiohttp."""
