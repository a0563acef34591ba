// _documents.mjs - a large JSON document that is edited word by word, and readers that count the
// bytes on their connections.
import { WebSocket } from './_mesh.mjs';

/** Returns a document of about 200 KB. */
export function newDocument() {
    const paragraph = i => `Paragraph ${i} is on € and 🧵: ${(i * 7919).toString(36)} `.repeat(4);
    return { title: 'Manual', paragraphs: Array.from({ length: 1230 }, (_, i) => paragraph(i)) };
}

/** Changes one word, and the revision at the document's other end. */
export function edit(document, revision) {
    const at = revision * 37 % document.paragraphs.length;
    document.paragraphs[at] = document.paragraphs[at].replace(/ \w+ /, ` word${revision} `);
    document.revision = revision;
}

/** Subscribes to `docs/1`. The result has the newest `value`, and the `bytes()` received so far. */
export async function openReader(mesh, nodes, options = {}) {
    const sockets = [];
    const reader = { bytes: () => sockets.reduce((sum, socket) => sum + socket.bytesRead, 0) };
    const weft = await mesh.connect(nodes, {
        ...options,
        WebSocket: class extends WebSocket {
            constructor(...words) {
                super(...words);
                this.once('upgrade', ({ socket }) => sockets.push(socket));
            }
        },
    });
    await weft.subscribe('docs/1', value => (reader.value = value));
    return reader;
}
