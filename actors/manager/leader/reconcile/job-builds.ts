import { hasBuildFrom } from '../../../../bus/image-bodies.ts';
import type { Bus } from '../../../../bus/ports.ts';
import { subjects } from '../../../../bus/subjects.ts';
import { buildsToWatch, planBuilds } from '../../../../domain/orchestration/planners/job-builds.ts';
import { isDown } from '../../../../domain/model/node-state.ts';
import type { ContainerSpec } from '../../../../domain/model/spec.ts';
import { isJobTemplate } from '../../../../domain/spec/job-template.ts';
import { mapInBatches } from '../../remote/trees.ts';
import { type ClusterReconciler, commitPlan, type ReconcilerPorts } from './reconciler.ts';

/** The pause between checks, ms. It grows with the number of builds, so that their cost does not. */
const pauseMs = { least: 30_000, perBuild: 2_000 } as const;
const requestTimeoutMs = 5_000;

/** Checks whether any node still has the locally built images of job templates. While one has an image, only that node is queried. */
export function jobBuildsOf(
  ports: ReconcilerPorts & { readonly bus: Pick<Bus, 'request'> },
): ClusterReconciler {
  const { bus, view, now } = ports;
  const name = 'job-builds';
  /** The last node that had each build. */
  const holders = new Map<string, string>();

  /** Resolves with whether a node has the build, or with undefined if it does not respond. */
  const hasBuild = async (id: string, build: ContainerSpec): Promise<boolean | undefined> => {
    const request = { locate: build.Image, pins: build.LocalImages };
    const node = view.node(id);
    if (node === undefined || isDown(node)) return undefined;
    return bus
      .request(subjects.node(id, 'image'), request, requestTimeoutMs)
      .then(hasBuildFrom, () => undefined);
  };

  /** Resolves with `present` or `gone`, or with undefined if no node reports the build but some have not responded. */
  const stateOf = async (image: string, build: ContainerSpec) => {
    if (await hasBuild(holders.get(image) ?? '', build)) return 'present';
    const ids = Array.from(view.list('node'), ({ id }) => id);
    const responses = await mapInBatches(ids, (id) => hasBuild(id, build));
    const holder = ids[responses.indexOf(true)];
    if (holder === undefined) return responses.includes(undefined) ? undefined : 'gone';
    holders.set(image, holder);
    return 'present';
  };

  return {
    name,
    observe: (applied) =>
      applied.some(
        ({ kind, before, after }) =>
          kind === 'cluster' ||
          (kind === 'service' && after && isJobTemplate(after.spec) && after.spec !== before?.spec),
      ),
    async plan() {
      const builds = buildsToWatch(view);
      for (const image of holders.keys()) if (!builds.has(image)) holders.delete(image);
      if (builds.size === 0) return { gone: false, idle: true };
      const states = new Map<string, 'present' | 'gone'>();
      const checkBuild = async ([image, build]: readonly [
        string,
        ContainerSpec,
      ]): Promise<void> => {
        const state = await stateOf(image, build);
        if (state !== undefined) states.set(image, state);
      };
      await Promise.all([...builds].map(checkBuild));
      const outcome = await commitPlan(ports, { part: name }, (state, ctx) => ({
        changes: planBuilds(state, states, ctx.now),
      }));
      const everyMs = Math.max(pauseMs.least, builds.size * pauseMs.perBuild);
      return { ...outcome, wakeAt: outcome.wakeAt ?? now() + everyMs };
    },
  };
}
