// appender.mjs - appends lines to a file durably. Each batch opens the file anew, so that it can be
// rotated or deleted at any time.
import { open } from 'node:fs/promises';

export class Appender {
    /** The lines of the batch that has not begun. @type {Buffer[]} */ #lines = [];
    #written = Promise.resolve();
    #path;

    /** @param {string} path */
    constructor(path) {
        this.#path = path;
    }

    /** Resolves when the line is on the disk. @param {string} line with its line feed */
    append(line) {
        const write = () => this.#write(Buffer.concat(this.#lines.splice(0)));
        if (this.#lines.push(Buffer.from(line)) === 1)
            this.#written = this.#written.then(write, write);
        return this.#written;
    }

    /** @param {Buffer} bytes */
    async #write(bytes) {
        const file = await open(this.#path, 'a', 0o600);
        try {
            const { bytesWritten } = await file.write(bytes); // one call, so that lines do not mix
            if (bytesWritten < bytes.length) throw new Error(`no space for ${this.#path}`);
            await file.datasync();
        } finally {
            await file.close();
        }
    }
}
