// eslint.config.js - what ESLint looks for in the JavaScript of this repository: mistakes that tsc
// does not see, and the house's sizes.
import js from '@eslint/js';

const NAMES = ['AbortController', 'AbortSignal', 'Blob', 'Buffer', 'clearTimeout', 'console',
    'fetch', 'performance', 'process', 'queueMicrotask', 'ReadableStream', 'setImmediate',
    'setTimeout', 'TextDecoder', 'TextEncoder', 'URL'];

export default [
    js.configs.recommended,
    {
        languageOptions: {
            ecmaVersion: 2026, globals: Object.fromEntries(NAMES.map(name => [name, 'readonly'])),
        },
        rules: {
            'eqeqeq': 'error',
            'indent': ['error', 4, { SwitchCase: 0, flatTernaryExpressions: true }],
            'max-depth': ['error', 4],
            'max-len': ['error', 100],
            'max-lines': ['error', 900],
            'max-lines-per-function': ['error', 70],
            'no-var': 'error',
            'prefer-const': ['error', { destructuring: 'all' }],
            'quotes': ['error', 'single', { avoidEscape: true, allowTemplateLiterals: true }],
            'semi': 'error',
        },
    },
    { files: ['web/*/*.js', 'examples/shop/page/*.js'], rules: { 'no-undef': 'off' } }, // pages
];
