"""worker.py - serves `prices`, which streams the price of each item, and `discount`.

    python3 worker.py [SERVER]"""

import asyncio
import sys
from collections.abc import AsyncIterator

import weft
from opentelemetry import trace
from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
from opentelemetry.sdk.resources import Resource
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import BatchSpanProcessor
from tracing import around_handler, around_request

CENTS = {"tea": 420, "rice": 180}

provider = TracerProvider(resource=Resource.create({"service.name": "prices"}))
provider.add_span_processor(BatchSpanProcessor(OTLPSpanExporter()))
trace.set_tracer_provider(provider)
tracer = trace.get_tracer("prices")


async def main(server: str) -> None:
    async def prices(request: weft.Request) -> AsyncIterator[int]:
        discount = await client.request("discount")
        for item in request.value:
            with tracer.start_as_current_span(f"look up {item}"):
                if item not in CENTS:
                    raise weft.Fail(f"{item} has no price", app_code="UNKNOWN_ITEM")
                cents = CENTS[item]
            yield cents - discount

    async with weft.Client(server, around_request=around_request,
                           around_handler=around_handler) as client:
        await client.handle("discount", lambda _: 10)
        await client.handle("prices", prices)
        print("serving prices", flush=True)
        await client.serve_forever()


asyncio.run(main(sys.argv[1] if len(sys.argv) > 1 else "ws://127.0.0.1:8310"))
