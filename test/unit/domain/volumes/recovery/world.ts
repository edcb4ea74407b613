import { nextRun } from '../../../../../actors/manager/leader/next-run.ts';
import { newestLevel } from '../../../../../domain/store/format/levels.ts';
import type { RecoveryStatus } from '../../../../../domain/model/api-recovery.ts';
import type { Service, Task } from '../../../../../domain/model/objects.ts';
import { isManagedJob } from '../../../../../domain/model/recovery.ts';
import type { Labels, Mount } from '../../../../../domain/model/spec.ts';
import { templateFrom } from '../../../../../domain/model/template.ts';
import type { VolumeHome } from '../../../../../domain/model/volume-home.ts';
import { planRecoveryJobs } from '../../../../../domain/volumes/recovery/jobs.ts';
import { recoveryStatus } from '../../../../../domain/monitoring/problems/recovery-status.ts';
import { VolumeLabels } from '../../../../../domain/volumes/recovery/volume-settings.ts';
import { backupPlanOf, volumesSavedBy } from '../../../../../domain/spec/labels/backup.ts';
import { patchNode } from '../../../../../domain/store/changes.ts';
import { putHome } from '../../../../../domain/orchestration/volume-placement/copies.ts';
import { nodeDraft, now, taskDraft, World } from '../../interface/commands/helpers.ts';

export const restic =
  'RESTIC_REPOSITORY=s3:https://s3.example.org/b\nRESTIC_PASSWORD=p\nAWS_ACCESS_KEY_ID=a\n';

export const volume = (Source: string, labels?: Labels, more: Partial<Mount> = {}): Mount => ({
  Type: 'volume',
  Source,
  Target: `/${Source}`,
  ...(labels && { VolumeOptions: { Labels: labels } }),
  ...more,
});

/** Three nodes, `h1` to `h3`, of which the first is a manager, and the secret `restic`. */
export class RecoveryWorld extends World {
  constructor() {
    super();
    this.ctx = { ...this.ctx, nextRun };
    for (const n of [1, 2, 3]) this.addNode(n, n === 1 ? 'manager' : 'worker');
    this.run('secret.create', { spec: { Name: 'restic', Data: btoa(restic) } });
  }

  addNode(n: number, role: 'manager' | 'worker', labels: Labels = {}): void {
    const object = nodeDraft(`n${n}`, {
      role,
      spec: { Labels: labels, Role: role, Availability: 'active' },
      status: { state: 'ready', message: '', addr: `10.0.0.${n}` },
      description: {
        hostname: `h${n}`,
        featureLevel: newestLevel,
        platform: { architecture: 'x86_64', os: 'linux' },
        resources: { nanoCpus: 1e9, memoryBytes: 1e9 },
        engine: { version: '', labels: { disk: `d${n}` }, plugins: [] },
      },
    });
    this.apply([{ op: 'put', kind: 'node', object }]);
  }

  setDown(id: string): void {
    this.apply([patchNode(id, { status: { state: 'down', message: '', addr: '' } })]);
  }

  /** A service whose named volumes have data on that node. */
  serve(
    Name: string,
    Mounts: readonly Mount[],
    nodeId = 'n1',
    more: object = {},
    container: object = {},
  ): string {
    const id = this.create({
      Name,
      TaskTemplate: { ContainerSpec: { Image: 'app:1', Mounts, ...container } },
      ...more,
    });
    for (const { Source = '' } of Mounts.filter(
      ({ Type, VolumeOptions }) => Type === 'volume' && !VolumeOptions?.DriverConfig,
    )) {
      const users = [...(this.store.get('home', Source)?.copies[0]?.users ?? []), `${Name}.1`];
      const copy = {
        nodeId,
        hostname: '',
        state: 'live',
        users,
        confirmedAt: now,
        dataId: `${Source}id`,
      } as const;
      this.apply([putHome({ id: Source, copies: [copy] })]);
    }
    return id;
  }

  enable(settings: object = {}): void {
    this.run('recovery.enable', { secret: 'restic', ...settings });
    this.plan();
  }

  /** Throws unless the plan is complete after one round. */
  plan(): void {
    this.apply(planRecoveryJobs(this.store, this.ctx, nextRun));
    const again = planRecoveryJobs(this.store, this.ctx, nextRun);
    if (again.length > 0) throw new Error(`the plan is not idempotent: ${JSON.stringify(again)}`);
  }

  later(ms: number): void {
    this.ctx = { ...this.ctx, now: this.ctx.now + ms };
  }

  /** Each managed job as `METHOD VOLUMES SCHEDULE`. */
  jobs(): readonly string[] {
    return [...this.store.list('service')]
      .filter(isManagedJob)
      .map(({ spec: { TaskTemplate, Labels: labels } }) =>
        [
          backupPlanOf(TaskTemplate)?.method,
          volumesSavedBy(TaskTemplate).join(),
          labels['natswarm.schedule'],
        ].join(' '),
      )
      .sort();
  }

  named(name: string): Service {
    return this.service(this.store.serviceByName(name)?.id ?? name);
  }

  home(name: string): VolumeHome {
    return this.store.get('home', name) as VolumeHome;
  }

  /** Adds a task of the service's present run. */
  task(
    service: Service,
    state: Task['status']['state'],
    fields: Partial<Task> = {},
    err?: string,
  ): Task {
    const id = this.ctx.newId();
    const object = taskDraft(id, {
      ...templateFrom(service),
      slot: service.spec.Mode.Replicated ? 1 : 0,
      run: service.runVersion ?? service.specVersion,
      desired: service.spec.Mode.Replicated ? 'running' : 'complete',
      status: { state, at: this.ctx.now, message: '', ...(err && { err }) },
      ...fields,
    });
    this.apply([{ op: 'put', kind: 'task', object }]);
    return this.store.task(id) as Task;
  }

  labels(): VolumeLabels {
    return new VolumeLabels(this.store, this.ctx.now, nextRun);
  }

  status(): RecoveryStatus {
    return recoveryStatus(this.store, this.ctx.now, nextRun);
  }
}
