import { type IncomingMessage, request as requestHttp } from 'node:http';
import { type RequestOptions, request as requestHttps } from 'node:https';
import { limits } from '../../domain/common/limits.ts';
import { readAtMost } from '../../domain/common/read-at-most.ts';
import { jsonFrom } from '../../lib/parse-json.ts';

/** The address of a plugin, as options of its requests. */
export type PluginAddress = RequestOptions;

/**
 * Calls a method of a plugin, which speaks Docker's plugin protocol: JSON over HTTP. Rejects with an error that contains nothing of
 * the response but the plugin's own `Err`.
 */
export async function callPlugin(
  address: PluginAddress,
  method: string,
  body: object,
  scope: AbortSignal,
): Promise<unknown> {
  const response = await send(address, method, JSON.stringify(body), scope);
  const tooLarge = new Error(`the response is larger than ${limits.pluginResponseBytesMax} bytes`);
  const text = (await readAtMost(response, limits.pluginResponseBytesMax, tooLarge)).toString();
  const parsed = jsonFrom(text);
  if (response.statusCode === 200 && typeof parsed === 'object' && parsed !== null) return parsed;
  const { Err } = (parsed ?? {}) as { readonly Err?: unknown };
  if (typeof Err === 'string' && Err !== '') throw pluginError(Err);
  throw new Error(
    response.statusCode === 200
      ? 'the response is not valid JSON'
      : `${method} failed with status ${response.statusCode}`,
  );
}

/** Returns an error with the plugin's own message, truncated. */
export const pluginError = (text: string): Error =>
  new Error(text.slice(0, limits.pluginErrorLengthMax));

function send(
  address: PluginAddress,
  path: string,
  body: string,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  const request = address.protocol === 'https:' ? requestHttps : requestHttp;
  return new Promise((resolve, reject) => {
    const headers = {
      accept: 'application/vnd.docker.plugins.v1.2+json',
      host: 'plugin.moby.localhost',
      'content-length': Buffer.byteLength(body),
    };
    request({ ...address, method: 'POST', path, headers, signal, agent: false }, resolve)
      .on('error', reject)
      .end(body);
  });
}
