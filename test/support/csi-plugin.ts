// A CSI plugin of the tests' own. Its storage is a folder of this machine, which the plugins of several hosts share: `volumes` has
// the data, `attached` and `mounted` say where each volume is, `errors` what CSI forbids and was asked for nevertheless.

import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { csiProtocol } from '../../storage/csi/csi-protocol.ts';
import { type Engine, until } from './engine.ts';
import { createPlugin } from './managed-plugin.ts';

const program = `
const fs = require('node:fs');
const { execFileSync } = require('node:child_process');
const grpc = require('/node_modules/@grpc/grpc-js');
const protocol = require('/node_modules/@grpc/proto-loader').fromJSON(${JSON.stringify(csiProtocol)});
const { NODE, TOKEN } = process.env;
const place = (...names) => ['/storage', ...names].join('/');
const fail = (text) => {
  fs.appendFileSync(place('errors'), NODE + ': ' + text + '\\n');
  throw new Error(text);
};
const nodesOf = (state, volume) => fs.readdirSync(place(state)).flatMap((name) => {
  const [of, node] = name.split('@');
  return of === volume ? [node] : [];
});
const isMounted = (path) => fs.readFileSync('/proc/self/mountinfo', 'utf8').includes(' ' + path + ' ');
const capable = (...types) => ({ capabilities: types.map((type) => ({ kind: { type } })) });
const answers = {
  Probe: () => ({ ready: { value: true } }),
  GetPluginCapabilities: () => capable(1),
  ControllerGetCapabilities: () => capable(1, 2),
  NodeGetCapabilities: () => capable(1),
  NodeGetInfo: () => ({ nodeId: NODE, accessibleTopology: { segments: { zone: 'z1' } } }),
  CreateVolume: ({ name, capacityRange, secrets = {} }) => {
    if (TOKEN && secrets.token !== TOKEN) throw new Error('wrong token');
    fs.mkdirSync(place('volumes', name), { recursive: true });
    const capacityBytes = capacityRange?.requiredBytes;
    return { volume: { volumeId: name, capacityBytes, accessibleTopology: [{ segments: { zone: 'z1' } }] } };
  },
  DeleteVolume: ({ volumeId }) => {
    if (nodesOf('attached', volumeId).length > 0) fail('removed while it is attached');
    fs.rmSync(place('volumes', volumeId), { recursive: true, force: true });
  },
  ControllerPublishVolume: ({ volumeId, nodeId, volumeCapability }) => {
    const others = nodesOf('attached', volumeId).filter((one) => one !== nodeId);
    if (volumeCapability.accessMode.mode < 3 && others.length > 0)
      fail(volumeId + ' is attached to ' + others + ' and shall be to ' + nodeId);
    fs.writeFileSync(place('attached', volumeId + '@' + nodeId), '');
    return { publishContext: { device: nodeId + '-disk' } };
  },
  ControllerUnpublishVolume: ({ volumeId, nodeId }) => {
    if (!nodeId) fail('detached from all nodes');
    if (nodesOf('mounted', volumeId).includes(nodeId)) fail(volumeId + ' is mounted on ' + nodeId + ', and detached');
    fs.rmSync(place('attached', volumeId + '@' + nodeId), { force: true });
  },
  NodeStageVolume: ({ volumeId, publishContext = {} }) => {
    if (publishContext.device !== NODE + '-disk' || !nodesOf('attached', volumeId).includes(NODE))
      fail(volumeId + ' is not attached to ' + NODE);
    fs.writeFileSync(place('mounted', volumeId + '@' + NODE), '');
  },
  NodePublishVolume: ({ volumeId, targetPath, stagingTargetPath }) => {
    if (!stagingTargetPath || !nodesOf('mounted', volumeId).includes(NODE)) fail(volumeId + ' is not staged');
    fs.mkdirSync(targetPath, { recursive: true });
    if (!isMounted(targetPath)) execFileSync('/usr/bin/mount', ['--bind', place('volumes', volumeId), targetPath]);
  },
  NodeUnpublishVolume: ({ targetPath }) => {
    if (isMounted(targetPath)) execFileSync('/usr/bin/umount', [targetPath]);
    if (fs.existsSync(targetPath)) fs.rmdirSync(targetPath);
  },
  NodeUnstageVolume: ({ volumeId }) => fs.rmSync(place('mounted', volumeId + '@' + NODE), { force: true }),
};
const read = (name) => {
  try { return fs.readFileSync(place(name), 'utf8'); } catch { return ''; }
};
const server = new grpc.Server();
for (const name of ['Identity', 'Controller', 'Node']) {
  const service = protocol['csi.v1.' + name];
  const answer = (method) => async ({ request }, reply) => {
    try {
      if (read('halt') === method) fs.writeFileSync(place('halted'), NODE);
      while (read('halt') === method) await new Promise((next) => setTimeout(next, 20));
      reply(null, answers[method]?.(request) ?? {});
    } catch (error) {
      reply({ code: grpc.status.INTERNAL, details: error.message });
    }
  };
  server.addService(service, Object.fromEntries(Object.keys(service).map((m) => [m, answer(m)])));
}
server.bindAsync('unix:/run/docker/plugins/plugin.sock', grpc.ServerCredentials.createInsecure(), () => {});
`;

export class CsiStorage {
  readonly dir: string;

  constructor(dir: string) {
    this.dir = dir;
  }

  /** Installs and enables the plugin `csi`, which calls this node `node`. */
  async install(engine: Engine, node: string, env: readonly string[] = []): Promise<void> {
    for (const name of ['volumes', 'attached', 'mounted'])
      await mkdir(join(this.dir, name), { recursive: true });
    await createPlugin(engine, 'csi', {
      types: ['docker.csicontroller/1.0', 'docker.csinode/1.0'],
      program,
      env: [`NODE=${node}`, ...env],
      folders: { '/node_modules': resolve(import.meta.dirname, '../../node_modules') },
      writable: { '/storage': this.dir },
      config: {
        propagatedMount: '/data/published',
        linux: { capabilities: ['CAP_SYS_ADMIN'], allowAllDevices: false, devices: null },
      },
    });
    await engine.mustDocker('plugin', 'enable', 'csi');
  }

  /** The plugin's names of the nodes to which the volume is attached, or on which it is mounted. */
  async nodesOf(state: 'attached' | 'mounted', volume: string): Promise<readonly string[]> {
    const found = (await readdir(join(this.dir, state))).map((name) => name.split('@'));
    return found.flatMap(([of, node = '']) => (of === volume ? [node] : []));
  }

  /** The machine has lost its power, and with it its mounts. */
  async forget(node: string): Promise<void> {
    for (const name of await readdir(join(this.dir, 'mounted')))
      if (name.endsWith(`@${node}`)) await rm(join(this.dir, 'mounted', name));
  }

  /** Halts the next call of a method before its effect. Resolves with how its node is called, when it has come. */
  async halt(method: string): Promise<string> {
    await rm(join(this.dir, 'halted'), { force: true });
    await writeFile(join(this.dir, 'halt'), method);
    const halted = join(this.dir, 'halted');
    await until(() => existsSync(halted), 60_000, `a call of ${method}`);
    return readFile(halted, 'utf8');
  }

  async release(): Promise<void> {
    await rm(join(this.dir, 'halt'), { force: true });
  }

  async errors(): Promise<string> {
    return readFile(join(this.dir, 'errors'), 'utf8').catch(() => '');
  }
}
