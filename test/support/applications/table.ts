// Applications on the servers of deploy/test-tools.sh, and common faults of their deploys.
// They have default settings: one replica, stop-first, no health check.

import type { RequestOptions } from 'node:https';
import { dirname, join } from 'node:path';
import { projectRoot } from '../project-files.ts';
import { tools } from '../real-apps.ts';
import { defaultStore } from '../tier.ts';
import {
  type Client,
  grpcClient,
  httpClient,
  longPolls,
  type Sessions,
  webSocketClient,
} from './clients.ts';

/** The step `alert` waits for an alert about version 2. The step `badDeploy` deploys a version 3 that cannot be pulled. */
export type StepName =
  'history' | 'deploy' | 'idle' | 'update' | 'alert' | 'badDeploy' | 'rollback';

export type PullFault = 'missing-tag' | 'refused-login' | 'slow';

export interface Application {
  /** Of its stack and its site. */
  readonly name: string;
  readonly title: string;
  readonly command: (version: string) => readonly string[];
  /** An application without a client has no route. */
  readonly client?: Client;
  readonly sessions?: (target: RequestOptions) => Sessions;
  readonly labels?: Readonly<Record<string, string>>;
  /** A periodic worker exits with 0 by design. It is added to a stack that has a release already. */
  readonly kind?: 'periodic' | 'job';
  /** The steps that end with a version that closes the probe's connection. */
  readonly uncheckedIn?: readonly StepName[];
  /** Version 1 responds to the probe and version 2 closes it, which must raise an alert. */
  readonly beginsToClose?: boolean;
  /** What visitors get from each broken version, instead of its number. */
  readonly brokenResponses?: Readonly<Record<string, string>>;
  /** Its images are in a private registry. A slow pull affects version 2, and the other faults affect version 3. */
  readonly pullFault?: PullFault;
  /** The flags of the deploy of version 3, and the registry's error with which it must fail. */
  readonly badDeploy?: { readonly flags: readonly string[]; readonly error: RegExp };
}

const servers = `${tools}/servers`;
const modules = `${tools}/node-servers/node_modules`;
const programs = join(projectRoot, 'test/fixtures/applications');

/** Bind mounts stand in for an image's layers. */
export const runtime = {
  working_dir: programs,
  environment: { PATH: `${servers}/bin:/bin`, NODE_PATH: modules },
  volumes: ['/lib', '/lib64', dirname(dirname(process.execPath)), servers, modules, programs].map(
    (path) => `${path}:${path}:ro`,
  ),
};

function nginx(version: string, location = ''): readonly string[] {
  const config = `daemon off; user root; events {}
    http { server { listen 8000; location /api { return 200 "${version}"; } ${location} } }`;
  const script = `cd /tmp && mkdir -p var/log/nginx var/run/nginx var/tmp/nginx && echo '${config}' >nginx.conf &&
    exec ${servers}/sbin/nginx -p /tmp -c nginx.conf`;
  return ['sh', '-c', script];
}

/** Each image store words them differently. */
const registryErrors =
  defaultStore === 'containerd'
    ? { missing: /app:3: not found/, refused: /401 Unauthorized/ }
    : { missing: /manifest unknown/, refused: /unauthorized/ };

/** Returns two rows whose third release cannot be pulled: one without and one with an automatic rollback. */
function failedPulls(
  name: string,
  title: string,
  pullFault: PullFault,
  error: RegExp,
): readonly Application[] {
  const common = { command: nginx, client: httpClient, pullFault };
  return [
    { ...common, name, title, badDeploy: { flags: [], error } },
    {
      ...common,
      name: `${name}auto`,
      title: `${title}, with --rollback-on-failure`,
      badDeploy: { flags: ['--rollback-on-failure'], error },
    },
  ];
}

export const applications: readonly Application[] = [
  {
    name: 'nginx',
    title: 'nginx',
    command: nginx,
    client: httpClient,
  },
  {
    name: 'nginx444',
    title: 'nginx, whose update adds "return 444" for /',
    command: (version) => nginx(version, version === '2' ? 'location / { return 444; }' : ''),
    client: httpClient,
    uncheckedIn: ['update'],
    beginsToClose: true,
  },
  {
    name: 'panic',
    title: 'a server whose update closes every connection',
    command: () => [process.execPath, 'panic.cjs'],
    client: httpClient,
    uncheckedIn: ['update'],
    beginsToClose: true,
    brokenResponses: { 2: '502 Bad Gateway' },
  },
  {
    name: 'slowpull',
    title: 'nginx, whose update takes 90 s to pull',
    command: nginx,
    client: httpClient,
    pullFault: 'slow',
  },
  {
    name: 'express',
    title: 'Express 4, which reads X-Forwarded-For in async middleware',
    command: () => [process.execPath, 'express.cjs'],
    client: httpClient,
  },
  {
    name: 'gunicorn',
    title: 'gunicorn',
    command: () => ['gunicorn', '--bind=0.0.0.0', 'web:wsgi'],
    client: httpClient,
  },
  {
    name: 'slowhome',
    title: 'gunicorn with one worker and a home page of 8 s',
    command: () => ['gunicorn', '--bind=0.0.0.0', 'web:slow_home'],
    client: httpClient,
  },
  {
    name: 'uvicorn',
    title: 'uvicorn',
    command: () => ['uvicorn', '--host=0.0.0.0', 'web:asgi'],
    client: httpClient,
  },
  {
    name: 'socketio',
    title: 'socket.io with polling',
    command: () => [process.execPath, 'socket-io.cjs'],
    client: httpClient,
    sessions: longPolls,
  },
  {
    name: 'websockets',
    title: 'websockets 16, which closes the connection on HEAD',
    command: () => ['python', 'websocket_server.py'],
    client: webSocketClient,
    uncheckedIn: ['deploy', 'update', 'rollback'],
  },
  {
    name: 'grpc',
    title: 'gRPC',
    command: () => ['python', 'grpc_server.py'],
    client: grpcClient,
    labels: { 'natswarm.http.scheme': 'h2c' },
  },
  {
    name: 'periodic',
    title: 'a worker that exits with 0 every 20 s',
    command: () => ['sleep', '20'],
    kind: 'periodic',
  },
  {
    name: 'batch',
    title: 'a job',
    command: () => ['sleep', '2'],
    kind: 'job',
  },
  ...failedPulls('missingtag', 'a missing tag', 'missing-tag', registryErrors.missing),
  ...failedPulls('badlogin', 'a refused login', 'refused-login', registryErrors.refused),
];
