// weft.tracing.d.ts - the types of traces and recent events. weft.d.ts exports them.
import type { CallOptions, Changed, Duration, SessionId } from './weft.js';

export interface TraceOptions extends CallOptions {
    filter?: string | undefined;
    /** A session name, MQTT client identifier or principal. */
    client?: string | undefined;
    address?: string | undefined;
    /** A selector of topics, or of the paths of requests. */
    topic?: string | undefined;
    limit?: number | undefined;
    /** Only events with this reason, such as `TIMEOUT`. */
    reason?: string | undefined;
    /** Only the events of one request, by a row's `request`. */
    request?: string | undefined;
    /** Only requests of one W3C trace: its ID, or a whole `traceparent`. */
    traceId?: string | undefined;
    /** Only the ends of failed requests. */
    failed?: boolean | undefined;
    /** Only the ends of requests that took at least this long. */
    slow?: Duration | undefined;
}
/** The end of a request. Times are in milliseconds, and absent if they are not known. */
export interface RequestEnd
    extends Partial<Record<'took' | 'waited' | 'travelled' | 'ran' | 'ahead' | 'retries', number>> {
    worker?: Record<'principal' | 'name' | 'node', string> & { session: SessionId };
}
export interface TraceRow extends Record<'time' | 'delivery' | 'count' | 'bytes', number>,
    Record<'node' | 'principal' | 'name' | 'address' | 'path' | 'group' | 'detail', string>,
    RequestEnd {
    event: string;
    /** The ID that the events of a request share, and its header; otherwise empty. */
    request: string;
    traceparent: string;
    reason: string;
    session?: SessionId;
    /** Absent without `read_topic` for the path. */
    payload?: string | Uint8Array;
}
/** `total` also counts the rows that were left out. */
export type TraceResult = Changed & { rows: TraceRow[] };
