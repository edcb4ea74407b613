// Preloaded into test daemons for NATSWARM_TEST_IPV6, as `force-ipv6.mjs?VALUE`. It rewrites the program while it is loaded, so that
// the product needs no switch for tests. test/integration/forced-ipv6.test.ts notices if the function is renamed.
import { register } from 'node:module';
import { isMainThread } from 'node:worker_threads';

const value = new URL(import.meta.url).search.slice(1);

if (isMainThread) register(import.meta.url);
// released programs up to 0.6 read it
globalThis.natswarmTestIpv6 = value;

export async function load(url, context, nextLoad) {
  const loaded = await nextLoad(url, context);
  if (loaded.format !== 'module') return loaded;
  const source = String(loaded.source).replace(
    /function overlayFor\(\w+,(\w+),(\w+)=[^)]*\)\{/,
    (head, spec, use) =>
      `${head}if(${spec}.Driver==='overlay'&&(${use}!=='ingress'||${value === 'ingress'}))${spec}={...${spec},EnableIPv6:true};`,
  );
  return { ...loaded, source };
}
