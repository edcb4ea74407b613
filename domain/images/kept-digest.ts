import { plainFields } from '../same-data.ts';

/** The image as the stack file names it. */
const stackImageLabel = 'com.docker.stack.image';

const fieldsOf = (value: unknown): Readonly<Record<string, unknown>> => plainFields(value) ?? {};

function partsOf(spec: unknown) {
  const template = fieldsOf(fieldsOf(spec)['TaskTemplate']);
  return {
    template,
    container: fieldsOf(template['ContainerSpec']),
    placement: fieldsOf(template['Placement']),
    named: fieldsOf(fieldsOf(spec)['Labels'])[stackImageLabel],
    force: template['ForceUpdate'] ?? 0,
  };
}

/**
 * When its registry lookup fails, `docker stack deploy` sends an unchanged image without digest and platforms, which would replace
 * running tasks by ones that cannot pull. Returns such a spec with both restored, and undefined for any other. A client that
 * removes the digest on purpose edits the present spec, so it sends the platforms or forces the update.
 */
export function withKeptDigest(
  spec: unknown,
  before: unknown,
): { readonly spec: object; readonly warning: string } | undefined {
  const [sent, present] = [partsOf(spec), partsOf(before)];
  const [{ Image: name }, { Image }] = [sent.container, present.container];
  if (typeof name !== 'string' || typeof Image !== 'string') return undefined;
  const isSameFile = sent.named !== undefined && sent.named === present.named;
  const isDeliberate = sent.placement['Platforms'] !== undefined || sent.force !== present.force;
  if (!isSameFile || isDeliberate || !Image.startsWith(`${name}@`)) return undefined;
  const { Platforms } = present.placement;
  const TaskTemplate = {
    ...sent.template,
    ContainerSpec: { ...sent.container, Image },
    ...(Platforms !== undefined && { Placement: { ...sent.placement, Platforms } }),
  };
  return {
    spec: { ...fieldsOf(spec), TaskTemplate },
    warning: `image ${name} could not be resolved in its registry, so the service keeps its current digest`,
  };
}
