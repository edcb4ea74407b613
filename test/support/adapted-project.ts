// Translates a Compose project as `natswarm deploy` does, for a swarm in a given state.

import { adaptProject } from '../../compose/translate/adapt.ts';
import type { ComposeService, ComposeServices } from '../../compose/translate/service.ts';
import type { StackApi } from '../../compose/stack-api.ts';
import { type ComposeProject, stackFile } from '../../compose/translate/stack-file.ts';
import { holdsNothing } from '../../engine/holds-nothing.ts';

export interface Swarm {
  /** The spec of the deployed service `web`. */
  readonly deployed?: object | undefined;
  readonly networks?: ComposeProject['networks'];
  readonly configs?: ComposeProject['configs'];
  readonly allowUnsafe?: boolean;
  /** Responds to `node.port-defaults`. */
  readonly portDefaults?: (() => Promise<object>) | undefined;
}

interface Result {
  readonly services: Readonly<Record<string, ComposeService>>;
  readonly warnings: string;
  readonly remarks: string;
}

/** The services as `docker stack deploy` receives them. */
export async function deploy(given: ComposeServices, swarm: Swarm = {}): Promise<Result> {
  const { deployed, networks = {}, configs = {}, allowUnsafe = false } = swarm;
  const present = deployed ? [{ Spec: { Name: 'app_web', TaskTemplate: {}, ...deployed } }] : [];
  const api = {
    stack: 'app',
    get: async () => ({}),
    list: async (noun: string) => (noun === 'services' ? present : []),
    call: swarm.portDefaults ?? (async () => ({})),
    survey: async () => [],
  } as unknown as StackApi;
  const services = Object.fromEntries(
    Object.entries(given).map(([name, one]) => [name, { image: 'app:1', ...one }]),
  );
  const warnings: string[] = [];
  const { project } = await adaptProject(
    api,
    {
      project: { name: 'app', services, networks, configs },
      projectDir: '/app',
      values: {},
      warnings: [],
    },
    {
      nodes: [],
      isLocal: false,
      clientDirs: [],
      tracked: [],
      allowUnsafe,
      holdsNothing,
      warn: (line) => warnings.push(line),
    },
  );
  const { stack, notes, remarks } = stackFile(project, { filesDir: '/', values: {} });
  return {
    services: stack['services'] as Result['services'],
    warnings: [...warnings, ...notes].join('\n'),
    remarks: remarks.join('\n'),
  };
}
