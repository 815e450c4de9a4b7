"""Plain HTTPS requests to a node that runs in the test's process."""

from aiohttp import ClientSession, ClientTimeout

from poqi_cluster.network.tls import client_context
from tests.extensions.cluster.helpers.cluster_world import PATIENCE


async def response(node, path, body=None, token=None, **headers):
    """Return the status, the JSON and the headers of a node's response; a body makes it a POST."""
    folder = node.folder
    headers = {name.replace("_", "-"): value for name, value in headers.items()}
    async with (
        ClientSession(timeout=ClientTimeout(PATIENCE)) as session,
        session.request(
            "GET" if body is None else "POST",
            f"https://{folder.member.http}{path}",
            data=body,
            headers={"Authorization": f"Bearer {token or folder.token}", **headers},
            ssl=client_context(folder.cluster),
        ) as answer,
    ):
        return answer.status, await answer.json(), answer.headers
