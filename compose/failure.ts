import { stripVTControlCharacters } from 'node:util';
import { printableText } from '../domain/printable.ts';
import type { ServiceProgress } from '../domain/stacks/progress.ts';
import type { StackApi } from './stack-api.ts';

export type Named = readonly [name: string, ServiceProgress];

const shown = { services: 3, lines: 10, lineLength: 500 } as const;

/** Describes a failed deploy. Services that only wait for another failing service are not blamed. */
export async function failureReport(
  api: Pick<StackApi, 'logs'>,
  outcome: string,
  services: readonly Named[],
): Promise<string> {
  const isBlocked = ([, { text }]: Named): boolean => {
    const awaited = /waiting for (?:service|job) ([\w.-]+)/.exec(text)?.[1];
    return services.some(([name]) => name === awaited);
  };
  const causes = services.every(isBlocked) ? services : services.filter((one) => !isBlocked(one));
  const names = causes.map(([name]) => name);
  const details = names.slice(0, shown.services).map(async (name) => {
    // an entry may also be a node or the swarm itself, and logs may be unavailable
    const lines = await api.logs(name, shown.lines).catch(() => []);
    const quoted = lines.map(
      (line) =>
        `  ${printableText(stripVTControlCharacters(line).trimEnd().slice(0, shown.lineLength))}`,
    );
    return lines.length === 0 ? [] : [`Last log lines of ${name}:`, ...quoted];
  });
  return [
    `${names.join(', ')} ${outcome}:`,
    ...services.map(([name, { text }]) => `  ${name}: ${text}`),
    ...(await Promise.all(details)).flat(),
    `Run "docker service logs ${names[0]}" or "docker service ps --no-trunc ${names[0]}" for details.`,
  ].join('\n');
}
