import type { ChecksReport } from '../../bus/proxy-bodies.ts';
import { limits } from '../../domain/common/limits.ts';
import type { Site } from '../../domain/model/proxy.ts';
import { type CheckedSite, CheckSchedule } from '../../domain/proxy/checks.ts';
import type { ChangeSignal } from '../../lib/async.ts';
import { pause } from '../../lib/clock.ts';
import { untilDone } from '../../lib/scopes.ts';
import type { UplinkPorts } from './ports/agent.ts';
import type { ProxyHost } from './ports/proxy.ts';
import { shortErrorText } from './task-status.ts';
import { sendToLeader } from './uplink.ts';

export interface ProxyCheckPorts extends UplinkPorts {
  readonly host: Pick<ProxyHost, 'check' | 'cutLost'>;
  /** Returns the sites in the proxy's latest configuration. `changes` signals when they change. */
  readonly sites: () => readonly Site[];
  readonly changes: ChangeSignal;
}

/** Pauses, ms: between rounds, after a failed one, and between searches for lost hosts. */
const pauseMs = { round: 500, failure: 10_000, lost: 10_000 } as const;
const requestTimeoutMs = 5_000;

/**
 * Checks the certificates and backends of a running HTTPS proxy's sites (the host names that it serves), and reports the results to the
 * leader. Also closes the proxy's connections to machines that have stopped responding. Runs until the scope is aborted. Never rejects.
 */
export async function checkProxy(
  ports: ProxyCheckPorts,
  taskId: string,
  scope: AbortSignal,
): Promise<void> {
  const { clock, log, host } = ports;
  const schedule = new CheckSchedule();
  const repeat = async (everyMs: number, work: () => Promise<void>): Promise<void> => {
    while (!scope.aborted) {
      await work().catch(async (error: unknown) => {
        if (!scope.aborted) log('proxy_not_checked', { error: shortErrorText(error) }, 'warn');
        await pause(clock, pauseMs.failure, scope);
      });
      await pause(clock, everyMs, scope);
    }
  };
  const cutLost = async (): Promise<void> => {
    const addresses = await host.cutLost(taskId, scope);
    if (addresses.length > 0) log('proxy_connections_cut', { addresses }, 'warn');
  };
  const checkSites = async (): Promise<void> => {
    const { sites, wakeAt } = schedule.next(ports.sites(), clock.now());
    const waitMs = Math.min(wakeAt - clock.now(), 3_600_000);
    if (sites.length === 0)
      return untilDone(scope, (own) =>
        Promise.race([ports.changes.next(own), pause(clock, waitMs, own)]),
      );
    const results = await host.check(taskId, sites, scope).catch((cause: unknown) => {
      const error = `cannot be checked: ${shortErrorText(cause).slice(0, 200)}`;
      return sites.map(({ host: name, digest = 0 }) => ({
        host: name,
        digest,
        error,
        isUnknown: true,
      }));
    });
    if (scope.aborted) return;
    if (await sendResults(ports, taskId, schedule.confirmed(results)))
      schedule.done(results, clock.now());
    else await pause(clock, pauseMs.failure, scope);
  };
  await Promise.all([repeat(pauseMs.lost, cutLost), repeat(pauseMs.round, checkSites)]);
}

/** Sends check results to the leader, and returns whether it has accepted all of them. */
async function sendResults(
  ports: UplinkPorts,
  taskId: string,
  results: readonly CheckedSite[],
): Promise<boolean> {
  for (let at = 0; at < results.length; at += limits.siteChecksPerMessage) {
    const checked = results.slice(at, at + limits.siteChecksPerMessage);
    const report: ChecksReport = { taskId, checked };
    const result = await sendToLeader(ports, 'sites', report, requestTimeoutMs);
    if (!result.ok) return false;
  }
  return true;
}
