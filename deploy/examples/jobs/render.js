export async function render(swarm, { id, file }, attempt = 1) {
  const key = attempt === 1 ? id : `${id}/${attempt}`;
  const result = await swarm.dispatch('shop_render', { key, env: { FILE: file } });
  // A job that did not start has done nothing, and the next one avoids its node.
  const isRetried = result.outcome === 'not-started' && !result.cancelled && attempt < 3;
  return isRetried ? render(swarm, { id, file }, attempt + 1) : result;
}
