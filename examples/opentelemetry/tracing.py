"""tracing.py - hooks that make an OpenTelemetry span for each request that is sent or served."""

import weft
from opentelemetry import propagate, trace

tracer = trace.get_tracer("weft")


async def around_request(call: weft.Call, next: weft.Next) -> None:
    with tracer.start_as_current_span(call.path, kind=trace.SpanKind.CLIENT):
        propagate.inject(call.headers)
        await next()


async def around_handler(request: weft.Request, next: weft.Next) -> None:
    caller = propagate.extract(dict(request.headers))
    with tracer.start_as_current_span(request.path, caller, kind=trace.SpanKind.SERVER):
        await next()
