/** Describes what the holder of `ship:STACK` can reach through the images that it chooses, for the administrator who creates it. */
import { listed } from '../../common/words.ts';
import type { ServiceSpec } from '../../model/spec.ts';
import { servicesOf } from '../../releases/content.ts';
import { permissionsIn } from '../../spec/labels/client.ts';
import { shipLabel } from '../../spec/labels/ship.ts';
import { clusterNetworks } from '../../spec/networks.ts';
import type { View } from '../../store/view.ts';
import { hostAccessOf, isShippable } from './host-access.ts';
import { stacksOf } from './keys.ts';

const namesOf = (specs: readonly ServiceSpec[]): string =>
  listed(
    specs.map(({ Name }) => Name),
    specs.length,
  );

/** Returns whole sentences about a client's permission to ship, or none if it lacks one. */
export function shipReachOf(view: View, allow: readonly string[]): readonly string[] {
  const { ship: stack, view: viewed } = stacksOf(allow);
  if (stack === undefined) return [];
  const marked = servicesOf(view, stack)
    .map(({ spec }) => spec)
    .filter(isShippable);
  const sources = viewed.filter((one) => one !== stack);
  return [
    marked.length === 0
      ? `It can replace no image yet, because no service of ${stack} has the label ${shipLabel}.`
      : `It can replace the images of ${namesOf(marked)}, and so read ${marked.length === 1 ? 'its' : 'their'} secrets.`,
    ...(sources.length === 0
      ? []
      : [
          `It can take images from ${listed(sources, sources.length)}, so whoever can change ${sources.length === 1 ? 'that stack' : 'those stacks'} supplies images to ${stack}.`,
        ]),
    ...marked.flatMap((spec) => warningsAbout(view, spec)),
  ];
}

function warningsAbout(view: View, spec: ServiceSpec): readonly string[] {
  const access = hostAccessOf(spec);
  if (access.length > 0)
    return [`Warning: ${spec.Name} has ${listed(access)}, so treat the key as root on its nodes.`];
  const permissions = permissionsIn(spec.Labels) ?? [];
  const others = [...view.list('service')]
    .map((one) => one.spec)
    .filter((one) => !isShippable(one));
  const sharing = (of: (one: ServiceSpec) => readonly string[]): readonly ServiceSpec[] =>
    others.filter((one) => of(one).some((name) => of(spec).includes(name)));
  const onVolumes = sharing(volumesOf);
  const onNetworks = sharing(({ TaskTemplate }) => clusterNetworks(TaskTemplate)).filter(
    (one) => hostAccessOf(one).length > 0,
  );
  return [
    permissions.length > 0 &&
      `${spec.Name} has the permissions ${listed(permissions, permissions.length)}, which its image gets too`,
    onVolumes.length > 0 && `${spec.Name} shares a volume with ${namesOf(onVolumes)}`,
    onNetworks.length > 0 &&
      `${spec.Name} shares a network with a service that has host access: ${namesOf(onNetworks)}`,
  ].flatMap((text) => (text ? `Warning: ${text}.` : []));
}

const volumesOf = ({ TaskTemplate }: ServiceSpec): readonly string[] =>
  (TaskTemplate.ContainerSpec.Mounts ?? []).flatMap(({ Type, Source }) =>
    Type === 'volume' && Source ? Source : [],
  );
