import { isJobTemplate } from '../../domain/spec/job-template.ts';
import type { ComposeServices } from '../translate/service.ts';

/** Throws if a service depends on a job template. The leader cannot check that, because the translation drops most dependencies on jobs. */
export function refuseTemplateDependencies(services: ComposeServices): void {
  for (const [name, { depends_on: needed = {} }] of Object.entries(services))
    for (const other of Object.keys(needed))
      if (isJobTemplate({ Labels: services[other]?.deploy?.labels }))
        throw new Error(
          `service ${name} cannot depend on ${other}, because a job template never runs; remove it from depends_on, links, volumes_from, network_mode, ipc or pid`,
        );
}
