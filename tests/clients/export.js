// Exports one round of metrics with the OpenTelemetry SDK, which takes its other settings from OTEL_* variables.
//     node export.js proto|http|grpc
const {MeterProvider, PeriodicExportingMetricReader, AggregationType} = require('@opentelemetry/sdk-metrics');
const {resourceFromAttributes} = require('@opentelemetry/resources');
const {diag, DiagLogLevel} = require('@opentelemetry/api');
const {OTLPMetricExporter} = require('@opentelemetry/exporter-metrics-otlp-' + process.argv[2]);

const NAMES = ['oven.temp', 'oven.energy.total', 'total.loaves', 'door.open.ratio', 'belt.seconds.idle', 'fan__speed-x',
               'a/b'];
const UNITS = ['', '1', 's', 'ms', 'By', 'KiBy', 'By/s', 'm/s', 'Cel', '%', '{loaf}', '{loaf}/h', 'kW.h', '1/min', 'bar'];

// Warnings and errors are printed. The SDK mentions retries only in its verbose messages, which go to $VERBOSE_LOG.
const verbose = text => require('fs').appendFileSync(process.env.VERBOSE_LOG ?? '/dev/null', text + '\n');
diag.setLogger({error: console.error, warn: console.warn, verbose}, DiagLogLevel.VERBOSE);
const provider = new MeterProvider({
  resource: resourceFromAttributes({
    'service.namespace': 'north', 'service.name': 'oven', 'service.instance.id': '7', 'host.name': 'panel-3',
    'process.command_args': ['oven', '-v'], 'process.pid': 41}),
  readers: [new PeriodicExportingMetricReader({exporter: new OTLPMetricExporter(),
    ...process.env.OTEL_EXPORTER_OTLP_TIMEOUT && {exportIntervalMillis: 3600000, exportTimeoutMillis: 120000}})],
  views: [{instrumentName: 'bake.duration', aggregation: {type: AggregationType.EXPONENTIAL_HISTOGRAM}}],
});

NAMES.forEach((name, n) => UNITS.forEach((unit, u) => {
  const meter = provider.getMeter('scope' + u), attributes = {case: `${n}-${u}`};
  meter.createGauge('g.' + name, {unit}).record(1.5, attributes);
  meter.createCounter('c.' + name, {unit}).add(2, attributes);
  meter.createUpDownCounter('u.' + name, {unit}).add(-3, attributes);
}));
const meter = provider.getMeter('bakery');
meter.createGauge('labels').record(1, {'a.b': 'x', a_b: 'y', '2nd': true, _own: 2.5, list: ['p', 'q'], empty: ''});
const plain = meter.createHistogram('request.duration', {unit: 's', advice: {explicitBucketBoundaries: [0.005, 1, 10]}});
const exponential = meter.createHistogram('bake.duration', {unit: 's'});
for (let i = 0; i <= 1000; i++) {
  plain.record(i / 400, {'http.route': '/bake'});
  exponential.record(i / 400);
}
provider.shutdown();
