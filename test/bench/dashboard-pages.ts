// The live page's server and its browsers for the benchmark `dashboard`.

import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { parentPort, workerData } from 'node:worker_threads';
import { DashboardSource } from '../../client/dashboard-source.ts';
import { createDashboard } from '../../dashboard/server/server.ts';

export interface PagesOrder {
  readonly socket: string;
  /** How many browsers look at it. */
  readonly count: number;
}

/** The same in every thread. */
export const sinceEpoch = (): number => performance.timeOrigin + performance.now();

const token = 'bench';

/**
 * Answers first with how long it took until every page had everything, ms. Then each message is a text to look for, and its
 * answer the time when a page is sent it.
 */
async function serve({ socket, count }: PagesOrder): Promise<void> {
  const server = createDashboard({
    daemon: new DashboardSource({ url: `unix://${socket}`, from: 'the benchmark' }),
    files: new Map(),
    token,
    names: [],
    mayWrite: false,
    hasLogs: true,
    log: () => undefined,
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  let wanted: string | undefined;
  const onText = (text: string): void => {
    if (wanted === undefined || !text.includes(wanted)) return;
    wanted = undefined;
    parentPort?.postMessage(sinceEpoch());
  };
  const began = performance.now();
  await Promise.all(Array.from({ length: count }, () => look(port, onText)));
  parentPort?.on('message', (text: string) => {
    wanted = text;
  });
  parentPort?.postMessage(performance.now() - began);
}

/** Resolves when the page has everything. */
async function look(port: number, onText: (text: string) => void): Promise<void> {
  const headers = { authorization: `Bearer ${token}` };
  const request = get({ port, path: '/api/watch', headers, agent: false });
  const [answer] = (await once(request, 'response')) as [IncomingMessage];
  await new Promise<void>((resolve) => {
    let lines = 0;
    answer.setEncoding('utf8').on('data', (text: string) => {
      lines += text.split('\n').length - 1;
      // what the page may do, and everything
      if (lines >= 2) resolve();
      onText(text);
    });
  });
}

if (parentPort !== null) await serve(workerData as PagesOrder);
