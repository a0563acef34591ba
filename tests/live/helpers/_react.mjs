// _react.mjs - bundles pages with React and the client, for tests in Chromium.
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { skip } from './_mesh.mjs';

export const CHROMIUM = '/usr/bin/chromium';
if (!existsSync(CHROMIUM)) skip('chromium is not installed');

/** Resolves a path relative to tests/live/helpers/. */
export const pathOf = relative => fileURLToPath(new URL(relative, import.meta.url));

/** Installs react/ in a build folder, and returns that. Tests that run together need their own. */
export function installReact(name) {
    const folder = join(process.env.WEFT_BIN, '..', name);
    execFileSync('python3', ['-B', '-c',
        'import npm, pathlib, sys; sys.exit(npm.install(*map(pathlib.Path, sys.argv[1:])))',
        pathOf('react'), folder], { cwd: pathOf('../../lint'), stdio: 'inherit' });
    return folder;
}

/** Returns a page's script. Only the mode `development` repeats effects under StrictMode. */
export function bundle(folder, entry, mode) {
    return createRequire(join(folder, 'page.jsx'))('esbuild').buildSync({
        entryPoints: [entry], bundle: true, write: false, jsx: 'automatic', external: ['ws'],
        alias: {
            'weft-client/react': pathOf('../../../web/client/react.js'),
            'react': join(folder, 'node_modules/react'),
            'react-dom': join(folder, 'node_modules/react-dom'),
        },
        define: { 'process.env.NODE_ENV': `"${mode}"` },
    }).outputFiles[0].text;
}
