// paths.js - matches paths against selectors, at a cost that does not grow with their number.
//
// In a selector, `+` stands for one segment, and a final `**` for any number of them, or none.

// Building an index of paths costs about as much as so many scans of them.
const SCANS_MAX = 8;

/** Makes an expression of a selector with wildcards; null for one that is a path.
 *  @param {string} selector */
export function selectorPattern(selector) {
    const parts = selector.split('/'), isDeep = parts.at(-1) === '**';
    if (!isDeep && !parts.includes('+')) return null;
    if (isDeep) parts.pop();
    const segments = parts.map(part =>
        part === '+' ? '[^/]+' : part.replace(/[.*+?^${}()|[\]\\]/g, '\\$&'));
    if (parts.length === 0) return /^/;
    return new RegExp(`^${segments.join('/')}${isDeep ? '(/|$)' : '$'}`);
}

/** @template T @typedef {{ children?: Map<string, Branch<T>>, items?: Map<T, number> }} Branch
 *      items: each with its rank, which orders the results */

/** A trie of items under selectors, or under paths. Results are in the order of addition.
 *  @template T */
export class PathTree {
    /** @type {Branch<T>} */ #root = {};
    #added = 0;
    /** Messages tend to come in runs for one path. @type {string | undefined} */ #lastPath;
    /** @type {readonly T[]} */ #lastFound = [];

    /** @param {string} key @param {T} item */
    add(key, item) {
        let branch = this.#root;
        for (const segment of key.split('/')) {
            const children = branch.children ??= new Map();
            children.set(segment, branch = children.get(segment) ?? {});
        }
        (branch.items ??= new Map()).set(item, this.#added++);
        this.#lastPath = undefined;
    }

    /** @param {string} key @param {T} item */
    delete(key, item) {
        const segments = key.split('/');
        /** Returns whether it is empty. @type {(branch: Branch<T>, at: number) => boolean} */
        const prune = ({ children, items }, at) => {
            const child = children?.get(segments[at]);
            if (at === segments.length) items?.delete(item);
            else if (child && prune(child, at + 1)) children?.delete(segments[at]);
            return !items?.size && !children?.size;
        };
        prune(this.#root, 0);
        this.#lastPath = undefined;
        this.#lastFound = [];
    }

    /** Returns the items whose selectors match a path. Later changes leave the list as it is.
     *  @param {string} path */
    matching(path) {
        if (path === this.#lastPath) return this.#lastFound;
        /** @type {Branch<T>[]} */
        const found = [];
        /** @type {(branch: Branch<T> | undefined, from: number) => void} */
        const visit = (branch, from) => {
            if (!branch) return;
            const { children } = branch, deep = children?.get('**');
            if (deep) found.push(deep);
            if (from > path.length) {
                if (!found.includes(branch)) found.push(branch); // the path may end in `**` too
            } else if (children) {
                const slash = path.indexOf('/', from), end = slash < 0 ? path.length : slash;
                const segment = path.slice(from, end);
                visit(children.get(segment), end + 1);
                if (segment !== '' && segment !== '+') visit(children.get('+'), end + 1);
            }
        };
        visit(this.#root, 0);
        this.#lastPath = path;
        return this.#lastFound = itemsOf(found);
    }

    /** Returns the items whose paths a selector matches. @param {string} selector */
    selected(selector) {
        let level = [this.#root];
        const segments = selector.split('/'), isDeep = segments.at(-1) === '**';
        for (const segment of isDeep ? segments.slice(0, -1) : segments)
            level = level.flatMap(({ children }) =>
                (segment === '+' ? [...children?.values() ?? []] : children?.get(segment) ?? []));
        if (isDeep)
            for (const { children } of level) children?.forEach(child => level.push(child));
        return itemsOf(level);
    }
}

/** @template T @param {Branch<T>[]} branches */
function itemsOf(branches) {
    if (branches.length === 1) return [...branches[0].items?.keys() ?? []];
    return branches.flatMap(({ items }) => [...items ?? []])
        .sort((first, second) => first[1] - second[1]).map(([item]) => item);
}

/** A map by path that also finds the paths of a selector. It builds an index only if it is asked
 *  often, because most programs have few selectors and many topics.
 *  @template T @extends {Map<string, T>} */
export class PathMap extends Map {
    /** @type {PathTree<string> | undefined} */ #index;
    #scans = 0;

    /** @override @param {string} path @param {T} value */
    set(path, value) {
        if (this.#index && !this.has(path)) this.#index.add(path, path);
        return super.set(path, value);
    }

    /** @override @param {string} path */
    delete(path) {
        this.#index?.delete(path, path);
        return super.delete(path);
    }

    /** @override */
    clear() {
        this.#index = undefined;
        super.clear();
    }

    /** Returns the paths that may match a selector: all that do, or the selector if it is a path.
     *  @param {string} selector */
    select(selector) {
        const pattern = selectorPattern(selector);
        if (!pattern) return [selector];
        if (!this.#index && (this.size === 0 || this.#scans++ < SCANS_MAX))
            return [...this.keys()].filter(path => pattern.test(path));
        if (!this.#index) {
            this.#index = new PathTree();
            for (const path of this.keys()) this.#index.add(path, path);
        }
        return this.#index.selected(selector);
    }
}
