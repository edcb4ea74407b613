import { setTimeout as sleep } from 'node:timers/promises';
import type { Daemon } from '../support/daemon.ts';
import { withManager } from '../support/one-manager.ts';
import { entry, fill, measure } from './idle.ts';
import { median } from './statistics.ts';

/** Two idle managers side by side, of which one has an alert target. Each round lasts 30 s, after a minute of warming up. */
export function bench(progress: (line: string) => void): Promise<Record<string, number>> {
  const compare = async (off: Daemon, on: Daemon): Promise<Record<string, number>> => {
    for (const daemon of [off, on]) await fill(daemon);
    await on.api('POST', '/secrets/create', { Name: 'url', Data: btoa('http://127.0.0.1:1/ops') });
    const added = await on.api('POST', '/natswarm/alerts/ops/add', { secret: 'url', type: 'ntfy' });
    if (added.status >= 300) throw new Error(added.text);
    await sleep(60_000);
    const [without, withAlerts] = await Promise.all([
      measure(off, 'alerts off', progress, 30_000),
      measure(on, 'alerts on', progress, 30_000),
    ]);
    return {
      onPercent: median(withAlerts),
      offPercent: median(without),
      offLowestPercent: Math.min(...without),
      offHighestPercent: Math.max(...without),
    };
  };
  const options = { netns: '', entry };
  return withManager(
    'off',
    (off) => withManager('on', (on) => compare(off.daemon, on.daemon), options),
    options,
  );
}
