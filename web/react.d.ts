// react.d.ts - what client/react.js uses of React, for tsc, which runs without that package.
declare module 'react' {
    interface Context<T> {
        Provider: (props: { value: T }) => unknown;
    }
    export function createContext<T>(fallback: T): Context<T>;
    export function createElement<P>(type: (props: P) => unknown, props: P,
        child: unknown): unknown;
    export function useContext<T>(context: Context<T>): T;
    export function useEffect(effect: () => void | (() => void), causes?: unknown[]): void;
    export function useMemo<T>(make: () => T, causes: unknown[]): T;
    export function useRef<T>(first: T): { current: T };
    export function useState<T>(first: T): [T, (next: T) => void];
}
