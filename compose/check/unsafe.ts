import { bridgeOption } from '../translate/bridge-options.ts';
import type { ComposeService } from '../translate/service.ts';
import type { ComposeProject } from '../translate/stack-file.ts';

type Risk = (service: ComposeService, project: ComposeProject) => boolean;

const confinement = /^(?:seccomp|apparmor|label|no-new-privileges)\b/;
/** Values that confine a container no more than the engine's defaults. */
const noStricter =
  /[:=](?:unconfined|disable|false|builtin|docker-default|type:(?:container|container_runtime|spc)_t)$/;
/** Runtimes that isolate like the default one. Any other may be a sandbox. */
const plainRuntime = /^(?:|runc|crun|youki|io\.containerd\.runc\.v\d|nvidia(?:-\w+)?|amd|habana)$/;

/** Tests for untranslated fields without which a service would lose a protection, by the message to show. */
const risks: Readonly<Record<string, Risk>> = {
  'network_mode: its traffic would bypass the other container': ({ network_mode: mode = '' }) =>
    /^(service|container):/.test(mode),
  'security_opt: it would run without this confinement': ({ security_opt: options = [] }) =>
    options.some((option) => confinement.test(option) && !noStricter.test(option)),
  'runtime: it would run without this sandbox': ({ runtime = '' }) => !plainRuntime.test(runtime),
  'networks: containers could reach each other despite enable_icc': (service, project) =>
    bridgeOption(service, project, 'enable_icc').some((value) => /^(?:0|f|false)$/i.test(value)),
};

export const risksIn = (project: ComposeProject): readonly string[] =>
  Object.entries(project.services ?? {}).flatMap(([name, service]) =>
    Object.entries(risks).flatMap(([text, applies]) =>
      applies(service, project) ? `${name}: ${text}` : [],
    ),
  );

/** Throws if any risks are given. The remedy comes last, where a user with an urgent change to a long-standing file sees it. */
export function refuseRisks(refused: readonly string[]): void {
  if (refused.length === 0) return;
  const lines = refused.join('\n').replaceAll(/^/gm, '  ');
  throw new Error(
    `nothing was deployed, because these fields would not be in force:\n${lines}\nTo deploy without them, remove or revert them in the file, or add --allow-unsafe.`,
  );
}
