import type { Command } from 'commander';
import { Client } from '../../client/client.ts';
import { hasReason } from '../../domain/common/fault-reasons.ts';
import type { ApiCluster } from '../../domain/model/docker-api.ts';
import type { Labels } from '../../domain/model/spec.ts';
import { suggestionOrChoices } from '../../domain/common/nearest.ts';
import { hostFlag } from '../../client/host.ts';
import { repeatable } from '../../daemon/option-values.ts';
import { runAndExit } from '../reporting.ts';
import { formatOption } from '../docker-compat.ts';

interface LabelOptions {
  readonly host?: string;
  readonly format?: string;
  readonly rm?: readonly string[];
}

/** The maximum number of attempts when the update conflicts with a concurrent change to the swarm. */
const triesMax = 10;

export function addSwarmLabelCommand(swarm: Command): void {
  swarm
    .command('label [KEY=VALUE...]')
    .description('set or list swarm labels (manager only)')
    .option(...hostFlag)
    .option('--rm <KEY>', 'remove a label (repeatable)', repeatable)
    .addOption(formatOption())
    .action((labels: string[], options: LabelOptions) => runAndExit(() => label(labels, options)));
}

async function label(
  set: readonly string[],
  { host, format, rm = [] }: LabelOptions,
): Promise<string> {
  const render: (labels: Labels) => string = format === 'json' ? JSON.stringify : labelsText;
  const client = await Client.at(host);
  for (let tries = 1; ; tries++) {
    const swarm = await client.get<ApiCluster>('/swarm');
    const before = swarm.Spec.Labels ?? {};
    if (set.length === 0 && rm.length === 0) return render(before);
    const Labels = changedLabels(before, set, rm);
    const path = `/swarm/update?version=${swarm.Version.Index}`;
    try {
      await client.sendRequest('POST', path, { ...swarm.Spec, Labels });
      return render(Labels);
    } catch (error) {
      if (!hasReason(error, 'out-of-sequence') || tries === triesMax) throw error;
    }
  }
}

const labelsText = (labels: Labels): string =>
  Object.keys(labels)
    .toSorted()
    .map((key) => `${key}=${labels[key]}`)
    .join('\n') || 'The swarm has no labels.';

/** Returns the labels without `removed` and with `set` (`KEY=VALUE`, or `KEY` for an empty value). Throws if a removed key is unknown. */
export function changedLabels(
  labels: Labels,
  set: readonly string[],
  removed: readonly string[],
): Labels {
  const changed = new Map(Object.entries(labels));
  for (const key of removed)
    if (!changed.delete(key))
      throw new Error(
        `the swarm has no label "${key}"${suggestionOrChoices(key, Object.keys(labels))}`,
      );
  for (const text of set) {
    const [, key = '', value = ''] = /^([^=]*)=?(.*)/s.exec(text) ?? [];
    if (key.trim() === '') throw new Error(`expected KEY=VALUE, got "${text}"`);
    changed.set(key.trim(), value);
  }
  return Object.fromEntries(changed);
}
