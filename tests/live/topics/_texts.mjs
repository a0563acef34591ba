// _texts.mjs - a text that is written in small pieces while many pages read it. Some come late, are
// loaded anew, read slowly, or have their node stop.
import { until, WebSocket } from '../helpers/_mesh.mjs';

const WORDS = ['The', ' model', ' says', ' that', ' 10', ' €', ' are', ' enough', ',', ' and',
    ' it', ' thinks', ' so', '.', '\n', ' 🧵', ' An', 'other', ' long', 'er',
    ' sentence', ' follows'];
const pause = ms => new Promise(resolve => setTimeout(resolve, ms));

/** A page: all bytes that its connections have received count. */
class Page {
    sockets = [];
    text = '';

    constructor(mesh, nodes) {
        const { sockets } = this;
        this.open = async () => {
            this.weft = await mesh.connect(nodes, {
                WebSocket: class extends WebSocket {
                    constructor(...words) {
                        super(...words);
                        this.once('upgrade', ({ socket }) => sockets.push(socket));
                    }
                },
            });
            await this.weft.subscribe('answers/7', value => (this.text = value));
        };
    }

    async reload() {
        this.weft.close();
        await this.open();
    }

    get bytes() {
        return this.sockets.reduce((sum, socket) => sum + socket.bytesRead, 0);
    }
}

/** Returns how many bytes left for each byte of the text: for all pages, and for those that only
 *  read. Fails if the text of a page differs at the end. */
export async function writeText(mesh, readers, pieces) {
    const nodes = [];
    for (const name of ['a', 'b', 'c']) nodes.push(await mesh.start(name));
    const writer = await mesh.connect(nodes[0]), [a, b, c] = nodes;
    const part = share => Math.max(1, Math.round(readers * share));
    const some = (share, at) => Array.from({ length: part(share) }, () => new Page(mesh, at));
    const still = some(0.7, [a, b]), late = some(0.1, [b, a]), anew = some(0.1, [a, b]);
    const slow = some(0.05, [b, a]), moved = some(0.05, [c, a, b]);
    const all = [...still, ...late, ...anew, ...slow, ...moved];
    for (const page of all) if (!late.includes(page)) await page.open();
    const before = still.reduce((sum, page) => sum + page.bytes, 0);

    const at = share => Math.floor(pieces * share);
    let text = '', stopped;
    for (let i = 0; i < pieces; i++) {
        const piece = WORDS[(i * 7 + (i >> 4)) % WORDS.length];
        await writer.append('answers/7', piece);
        text += piece;
        if (i === at(0.2)) for (const { sockets } of slow) sockets.at(-1).pause();
        if (i === at(0.5)) await Promise.all(late.map(page => page.open()));
        if (i === at(0.6)) await Promise.all(anew.map(page => page.reload()));
        if (i === at(0.7)) stopped = c.end('SIGTERM');
        if (i === at(0.8)) for (const { sockets } of slow) sockets.at(-1).resume();
    }
    await stopped;
    await until(() => all.every(page => page.text === text), 'each page has the whole text');
    await pause(200); // what else leaves counts, too
    const bytes = Buffer.byteLength(text);
    const sum = pages => pages.reduce((n, page) => n + page.bytes, 0);
    return { bytes, all: sum(all) / bytes / all.length,
        still: (sum(still) - before) / bytes / still.length };
}
