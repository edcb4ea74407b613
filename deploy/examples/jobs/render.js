export const render = (swarm, { id, file }) =>
  swarm.dispatch('shop_render', { key: id, env: { FILE: file } });
