// A web application for the tests of sites. It exits at once on SIGTERM, and logs each request.
//
//   NAME, PORT, BIND   its name and its listener; BIND=hostname listens on $HOSTNAME, as Next.js does
//   DELAY              ms before it listens
//   GRACEFUL           it finishes its requests before it exits
//   SERVER             https (with CERT and KEY), h2c, tcp for a server of another protocol, or mute for one that only accepts
//   ADMIN              another port, on which it listens at once
//   STALL              ms for which it ignores all requests; a request for /stall/MS does the same
//   CLOSE              a path whose requests it answers by closing the connection
//   DENY               an address whose requests get the status in DENIAL, or no response if that is none
const { NAME, PORT = '3000', BIND = '0.0.0.0', DELAY = '0', SERVER = 'http' } = process.env;
const { HOSTNAME, CERT: cert, KEY: key, GRACEFUL, ADMIN, DENY, DENIAL, STALL = '0' } = process.env;
const load = (name) => process.getBuiltinModule(name);

let stalledUntil = Date.now() + Number(STALL);

function respond(request, response) {
  const { url, headers } = request;
  process.stdout.write(`${request.method} ${url}\n`);
  if (url === process.env.CLOSE) return request.socket.destroy();
  if (DENY && request.socket.remoteAddress === DENY)
    return DENIAL === 'none' || response.writeHead(Number(DENIAL)).end();
  if (url.endsWith('/never') || Date.now() < stalledUntil) return;
  const [, verb, ms = '0'] = /\/(sleep|stall)\/(\d+)$/.exec(url) ?? [];
  if (verb === 'stall') stalledUntil = Date.now() + Number(ms);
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
    const body = `${NAME} ${url} ${JSON.stringify({ task: HOSTNAME, bytes, headers, padding })}`;
    if (verb === 'sleep') setTimeout(() => response.end(body), ms);
    else response.end(body);
  });
}

const servers = {
  http: () => load('http').createServer(respond),
  https: () => load('https').createServer({ cert, key }, respond),
  h2c: () => load('http2').createServer(respond),
  tcp: () => load('net').createServer((socket) => socket.on('error', () => {}).end('-ERR\r\n')),
  mute: () => load('net').createServer((socket) => socket.on('error', () => {})),
};
const server = servers[SERVER]().on('upgrade', (_, socket) => {
  socket.write('HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n');
  socket.on('error', () => {}).pipe(socket);
});
if (ADMIN) servers.http().listen(ADMIN);
process.on('SIGTERM', () => (GRACEFUL ? server.close(() => process.exit()) : process.exit()));
setTimeout(() => server.listen(PORT, BIND === 'hostname' ? HOSTNAME : BIND), DELAY);
