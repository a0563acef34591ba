// testing.d.mts - `weft-client/testing`: nodes for tests under Node.js.
import type { Client, Options, PathMap, TypedClient } from './weft.js';

/** Starts nodes on free loopback ports and without files, and resolves when all are ready. They end
 *  with the test, which shows their logs if it fails, and in any case with this process. weftd is
 *  taken from the directory WEFT_BIN, or else from PATH. */
export function startCluster(test: TestContext, options?: ClusterOptions): Promise<Cluster>;
/** Without a test, the nodes end with `close`, with `await using`, or with this process. */
export function startCluster(options?: ClusterOptions): Promise<Cluster>;

/** What is used of the context of `node:test`. */
export interface TestContext {
    after(hook: () => Promise<void>): void;
    diagnostic(message: string): void;
}
export interface ClusterOptions {
    /** How many. Default: 1. */
    nodes?: number | undefined;
    /** Those of every node, as in its configuration file. */
    settings?: Record<string, unknown> | undefined;
}
export interface ConnectOptions extends Options {
    /** Connects to this node first. Default: a random one. */
    node?: Node | undefined;
}

export interface Cluster extends AsyncDisposable {
    /** In the order of their start, including stopped ones. */
    readonly nodes: readonly [Node, ...Node[]];
    /** The URLs of the running nodes, as `connect` takes them. */
    readonly servers: string[];
    /** Opens a session, which is closed with the cluster. */
    connect(options?: ConnectOptions): Promise<Client>;
    connect<M extends PathMap<M>>(options?: ConnectOptions): Promise<TypedClient<M>>;
    /** Starts another node, and resolves with it when it is ready. */
    addNode(): Promise<Node>;
    /** Returns the end of each node's log, for the report of a failure. */
    logs(): string;
    /** Closes the clients from `connect`, and kills all nodes. Their logs remain readable. */
    close(): Promise<void>;
}

/** A weftd process. */
export interface Node {
    /** node-1, node-2 and so on. */
    readonly name: string;
    /** HOST:PORT, for weftctl and for clients in C and Python. */
    readonly address: string;
    /** The URL of the web port, which serves the HTTP API. */
    readonly http: string;
    /** The same port as `connect` takes it. */
    readonly websocket: string;
    /** HOST:PORT, with the setting `'mqtt.port': 0`. */
    readonly mqtt: string | undefined;
    /** All that it has logged so far. */
    readonly log: string;
    /** Stops it gracefully, so that its clients move to other nodes, and waits for its exit. */
    stop(): Promise<void>;
    /** Ends it as a crash does. */
    kill(): Promise<void>;
}
