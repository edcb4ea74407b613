// HTTP routes refer to secrets in labels, where Docker Compose does not look, so it drops them as unused. This module adds them back.
import type { Labels } from '../../domain/model/spec.ts';
import { httpLabels, withoutRouteName } from '../../domain/spec/labels/http.ts';
import { mapped } from '../translate/supported-fields.ts';
import type { ComposeProject } from '../translate/stack-file.ts';

const namesSecret = (label: string): boolean =>
  [httpLabels.auth, httpLabels.certificate].some((one) => one === withoutRouteName(label));

export const routeSecretsIn = ({ services = {} }: ComposeProject): readonly string[] =>
  Object.values(services)
    .flatMap(({ labels, deploy }) => Object.entries({ ...labels, ...deploy?.labels }))
    .flatMap(([label, key]) => (namesSecret(label) ? key.trim() : []));

/**
 * Returns a Compose file whose only service uses the secrets that routes name.
 * @param raw All secrets before interpolation. Their paths are made relative again, because a variable may hold an absolute one.
 */
export function usingRouteSecrets(
  project: ComposeProject,
  raw: ComposeProject['secrets'],
  projectDir: string,
): object {
  const keys = routeSecretsIn(project);
  const used = Object.fromEntries(Object.entries(raw ?? {}).filter(([key]) => keys.includes(key)));
  const secrets = mapped(used, (secret) =>
    secret.file?.startsWith(`${projectDir}/`)
      ? { ...secret, file: secret.file.slice(projectDir.length + 1) }
      : secret,
  );
  return {
    name: 'routes',
    services: { user: { image: 'none', secrets: Object.keys(used) } },
    secrets,
  };
}

/**
 * Adds the secrets that routes refer to by key. If such a secret has a custom `name`, that replaces the key in the labels.
 * @param declared All secrets of the Compose files, used or not.
 */
export function withRouteSecrets(
  project: ComposeProject,
  declared: ComposeProject['secrets'] = {},
): ComposeProject {
  const keys = routeSecretsIn(project);
  const used = Object.entries(declared).filter(([key]) => keys.includes(key));
  const names = new Map(used.filter(([key, { name }]) => name !== `${project.name}_${key}`));
  const renamed = <Holder extends { readonly labels?: Labels }>(holder: Holder): Holder => ({
    ...holder,
    ...(holder.labels && {
      labels: mapped(holder.labels, (key, label) =>
        namesSecret(label) ? (names.get(key.trim())?.name ?? key) : key,
      ),
    }),
  });
  return {
    ...project,
    secrets: { ...project.secrets, ...Object.fromEntries(used) },
    services: mapped(project.services ?? {}, (service) => ({
      ...renamed(service),
      ...(service.deploy && { deploy: renamed(service.deploy) }),
    })),
  };
}
