// A web application for the tests of sites. It exits at once on SIGTERM, and logs each request.
//
//   NAME, PORT, BIND   its name and its listener; BIND=hostname listens on $HOSTNAME, as Next.js does
//   DELAY              ms before it listens
//   GRACEFUL           it finishes its requests before it exits
//   SERVER             https (with CERT and KEY), h2c, or tcp for a server of another protocol
const { NAME, PORT = '3000', BIND = '0.0.0.0', DELAY = '0', SERVER = 'http' } = process.env;
const { HOSTNAME, CERT: cert, KEY: key, GRACEFUL } = process.env;
const load = (name) => process.getBuiltinModule(name);

function respond(request, response) {
  const { url, headers } = request;
  process.stdout.write(`${request.method} ${url}\n`);
  if (url.endsWith('/never')) return;
  if (url.endsWith('/events')) {
    response.writeHead(200, { 'content-type': 'text/event-stream' });
    const timer = setInterval(() => response.write('data: tick\n\n'), 1_000);
    response.on('close', () => clearInterval(timer));
    return;
  }
  let bytes = 0;
  request.on('data', ({ length }) => (bytes += length));
  request.on('end', () => {
    const padding = url.endsWith('/large') ? 'x'.repeat(5_000) : undefined;
    response.setHeader('content-type', 'text/plain');
    response.end(`${NAME} ${url} ${JSON.stringify({ task: HOSTNAME, bytes, headers, padding })}`);
  });
}

const servers = {
  http: () => load('http').createServer(respond),
  https: () => load('https').createServer({ cert, key }, respond),
  h2c: () => load('http2').createServer(respond),
  tcp: () => load('net').createServer((socket) => socket.on('error', () => {}).end('-ERR\r\n')),
};
const server = servers[SERVER]();
process.on('SIGTERM', () => (GRACEFUL ? server.close(() => process.exit()) : process.exit()));
setTimeout(() => server.listen(PORT, BIND === 'hostname' ? HOSTNAME : BIND), DELAY);
