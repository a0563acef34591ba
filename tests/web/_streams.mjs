// _streams.mjs - what the tests of streams and hooks share.
import { text } from './_fake_node.mjs';

export const OK = 0, REJECTED = 1, HANDLER_ERROR = 2;
export const cost = ({ body }) => body.length + 64;

/** Returns STREAM_DATA with these strings. */
export function data(correlation, offset, pieces, fields) {
    const body = Buffer.concat(pieces.flatMap(piece =>
        [new Uint8Array(Uint32Array.of(text(piece).length).buffer), text(piece)]));
    return { kind: 'STREAM_DATA', correlation, fields: { type: 2, offset, ...fields }, body };
}

export const end = (correlation, offset, fields) => ({ kind: 'RESPONSE', correlation,
    fields: { outcome: OK, is_stream: true, offset, ...fields } });

/** Returns the messages of a whole stream, with one piece in each. */
export function script(correlation, pieces) {
    let offset = 0;
    const messages = pieces.map(piece => {
        const message = data(correlation, offset, [piece]);
        offset += cost(message);
        return message;
    });
    return [...messages, end(correlation, offset)];
}

/** Returns the pieces of STREAM_DATA as strings. */
export function piecesOf({ body }) {
    const bytes = Buffer.from(body), pieces = [];
    for (let at = 0; at < bytes.length; at += 4 + bytes.readUInt32LE(at))
        pieces.push(bytes.toString('utf8', at + 4, at + 4 + bytes.readUInt32LE(at)));
    return pieces;
}

/** Reads a stream in the background. `ended` resolves with its error, if it has one. */
export function read(stream) {
    const pieces = [];
    const run = async () => {
        for await (const piece of stream) pieces.push(piece);
    };
    return { pieces, ended: run().catch(error => error) };
}

/** Cuts the connection, and lets the client resume with these fields in WELCOME. */
export async function reconnect(mesh, client, welcome) {
    const opened = new Promise(resolve => client.on('connect', resolve));
    mesh.welcome = { ...mesh.welcome, ...welcome };
    mesh.cut();
    await opened;
}
