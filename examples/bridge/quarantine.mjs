// quarantine.mjs - finds the messages that a broker answers with DISCONNECT.
//
// Such a message is never acknowledged, so it would end every later connection too. DISCONNECT does
// not name it. The next connection therefore probes: it sends one message at a time, and if the
// broker disconnects again, the one in flight is refused from then on.
import { createHash } from 'node:crypto';

/** @typedef {import('mqtt').IPublishPacket} Packet */

// Malformed packet, protocol error, invalid topic, too large, invalid payload, retain unsupported.
const PACKET_FAULTS = [0x81, 0x82, 0x90, 0x95, 0x99, 0x9a];
const PROBES = 1024; // as many as can have been unacknowledged
const CULPRITS_MAX = 10000;

/** Identifies a message across deliveries, between which its expiry counts down.
 *  @param {Packet} packet */
const digestOf = ({ topic, retain, properties, payload }) => createHash('sha256')
    .update(JSON.stringify([topic, retain, { ...properties, messageExpiryInterval: undefined }]))
    .update(payload).digest('base64');

export class Quarantine {
    /** Reason codes by digest. @type {Map<string, number>} */ #culprits = new Map();
    /** How many more messages are to be sent one at a time. */ probesLeft = 0;

    /** @param {number} code @param {Packet} [probe] the only message in flight */
    noteDisconnect(code, probe) {
        if (!PACKET_FAULTS.includes(code)) return;
        this.probesLeft = probe ? 0 : PROBES;
        if (this.#culprits.size === CULPRITS_MAX) this.#culprits.clear();
        if (probe) this.#culprits.set(digestOf(probe), code);
    }

    /** Throws if the broker has disconnected because of this message. @param {Packet} packet */
    check(packet) {
        const code = this.#culprits.size > 0 && this.#culprits.get(digestOf(packet));
        if (code) throw new Error(`the broker answers it with DISCONNECT and the code ${code}`);
    }
}
