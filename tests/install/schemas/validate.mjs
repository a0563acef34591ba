// validate.mjs - validates a JSON list of Kubernetes objects on standard input against the schemas
// of Kubernetes and the Prometheus operator, and prints a list of errors for each.
import { readFileSync } from 'node:fs';

const isObject = (value) => value !== null && typeof value === 'object';

// The schemas permit unknown fields, which the API server rejects. A field is unknown if the
// validator never reads it, so this returns a view of the value that records the paths read.
function recording(value, path, read) {
    if (!isObject(value)) return value;
    return new Proxy(value, {
        get(target, key) {
            if (typeof key === 'symbol') return target[key];
            read.add(`${path}/${key}`);
            return recording(target[key], `${path}/${key}`, read);
        },
    });
}

function unknownFields(value, path, read) {
    if (!isObject(value)) return [];
    return Object.entries(value).flatMap(([key, item]) => (read.has(`${path}/${key}`)
        ? unknownFields(item, `${path}/${key}`, read) : [`${path}/${key} is unknown`]));
}

function schemaModule({ apiVersion, kind }) {
    if (apiVersion === 'monitoring.coreos.com/v1') {
        return '@kubernetes-models/prometheus-operator/_schemas/'
            + `ComGithubPrometheusOperatorPrometheusOperatorPkgApisMonitoringV1${kind}`;
    }
    const parts = apiVersion.includes('/') ? apiVersion.split('/') : ['core', apiVersion];
    const names = parts.map((part) => part[0].toUpperCase() + part.split('.')[0].slice(1));
    return `kubernetes-models/_schemas/IoK8sApi${names.join('')}${kind}`;
}

async function errorsOf(object) {
    const { validate } = await import(`./node_modules/${schemaModule(object)}.js`);
    const read = new Set();
    if (validate(recording(object, '', read))) return unknownFields(object, '', read);
    return validate.errors.map(({ instancePath, keyword, params }) =>
        `${instancePath} ${keyword} ${Object.values(params).join(' ')}`.trim());
}

const results = [];
for (const object of JSON.parse(readFileSync(0, 'utf8'))) results.push(await errorsOf(object));
console.log(JSON.stringify(results));
