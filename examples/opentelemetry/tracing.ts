// tracing.ts - hooks that make an OpenTelemetry span for each request that is sent or served.
import { context, propagation, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api';
import type { Span } from '@opentelemetry/api';
import { type Hooks, WeftError } from 'weft-client';

const tracer = trace.getTracer('weft');

/** Runs a call, and ends its span with the outcome. */
async function record(span: Span, next: () => Promise<void>) {
    try {
        await next();
    } catch (error) {
        span.setAttribute('error.type', error instanceof WeftError ? error.code : 'exception');
        span.setStatus({ code: SpanStatusCode.ERROR, message: String(error) });
    } finally {
        span.end();
    }
}

export const tracing: Hooks = {
    aroundRequest: (call, next) =>
        tracer.startActiveSpan(call.path, { kind: SpanKind.CLIENT }, span => {
            const headers = Object.fromEntries(call.headers);
            propagation.inject(context.active(), headers);
            call.headers = headers;
            return record(span, next);
        }),

    aroundHandler(request, next) {
        const caller = propagation.extract(context.active(), Object.fromEntries(request.headers));
        return tracer.startActiveSpan(request.path, { kind: SpanKind.SERVER }, caller,
            span => record(span, next));
    },
};
