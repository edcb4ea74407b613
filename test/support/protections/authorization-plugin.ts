import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import { text } from 'node:stream/consumers';

/** Starts an authorization plugin for Docker Engine that denies each request whose URL contains `forbidden`. */
export async function startAuthorizationPlugin(socket: string): Promise<Server> {
  const server = createServer((request, response) => {
    text(request).then(
      (body) => response.end(JSON.stringify(responseTo(request.url, body))),
      () => response.destroy(),
    );
  });
  await once(server.listen(socket), 'listening');
  return server;
}

function responseTo(path: string | undefined, body: string): object {
  if (path === '/Plugin.Activate') return { Implements: ['authz'] };
  const { RequestUri } = JSON.parse(body) as { readonly RequestUri: string };
  return { Allow: !RequestUri.includes('forbidden') };
}
