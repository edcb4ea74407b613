// An idle job template has no container that protects its locally built image, so an image prune removes the build. The leader
// watches for that.
import { imageOfService } from '../images/in-use.ts';
import { withImageOf } from '../images/with-image.ts';
import type { MissingBuild } from '../../model/job-dispatch.ts';
import { jobEndOf, jobRunOf } from '../../model/mode.ts';
import type { Service } from '../../model/objects.ts';
import type { ContainerSpec, ServiceSpec } from '../../model/spec.ts';
import { isJobTemplate } from '../../spec/job-template.ts';
import { type Change, patchOf } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';
import { hasNeverStarted } from './job-end.ts';

/** The state of each build, by `imageIdentity`. It is `gone` only if every node has reported that. Unknown builds have no entry. */
export type BuildStates = ReadonlyMap<string, 'present' | 'gone'>;

const containerOf = ({ spec }: Service): ContainerSpec => spec.TaskTemplate.ContainerSpec;

const templatesIn = (view: View): readonly Service[] =>
  [...view.list('service')].filter(({ spec }) => isJobTemplate(spec));

/** Returns the record that the template's build is gone, unless the template has got another image since. */
export const missingBuildOf = (template: Service): MissingBuild | undefined =>
  template.missingBuild?.image === imageOfService(template) ? template.missingBuild : undefined;

/** Returns the jobs that have another image than their template, and could still take that one. */
const outdatedJobsOf = (view: View, template: Service): readonly Service[] =>
  [...view.where('service', 'unfinished', template.spec.Name)].filter(
    (job) =>
      imageOfService(job) !== imageOfService(template) &&
      jobEndOf(job) === undefined &&
      hasNeverStarted(view, job),
  );

/** Returns the local builds of the templates and of their outdated jobs, by `imageIdentity`. */
export const buildsToWatch = (view: View): ReadonlyMap<string, ContainerSpec> =>
  new Map(
    templatesIn(view)
      .flatMap((template) => [template, ...outdatedJobsOf(view, template)])
      .filter((service) => containerOf(service).LocalImages?.length)
      .map((service) => [imageOfService(service), containerOf(service)]),
  );

/** Records which templates have lost their build, and gives a template's new image to the jobs that wait for a lost one. */
export function planBuilds(view: View, states: BuildStates, now: number): readonly Change[] {
  return templatesIn(view).flatMap((template) => {
    const image = imageOfService(template);
    const state = states.get(image);
    if (state === 'gone')
      return missingBuildOf(template)
        ? []
        : [patchOf('service', template.id, { missingBuild: { image, since: now } })];
    // A build that was recorded as gone stays so until a node reports it again.
    const isStillMissing = state === undefined && missingBuildOf(template) !== undefined;
    if (isStillMissing) return [];
    const jobsWithoutBuild = outdatedJobsOf(view, template).filter(
      (job) => states.get(imageOfService(job)) === 'gone',
    );
    return [
      ...(template.missingBuild
        ? [patchOf('service', template.id, { missingBuild: undefined })]
        : []),
      ...jobsWithoutBuild.map((job) => adoptTemplateImage(job, template.spec, now)),
    ];
  });
}

/**
 * Returns the change that gives a job its template's image. The job stays in its present run. Its deadline restarts, so that the time
 * spent waiting cannot make it stop halfway.
 */
const adoptTemplateImage = (job: Service, template: ServiceSpec, now: number): Change =>
  patchOf('service', job.id, {
    spec: withImageOf(job.spec, template),
    specVersion: job.specVersion + 1,
    runVersion: jobRunOf(job),
    ...(job.executedAt !== undefined && { executedAt: now }),
  });
