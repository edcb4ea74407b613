import type * as api from '../../domain/model/docker-api.ts';

/** The swarm that a migration reads. */
export interface FoundSwarm {
  readonly cluster: api.ApiCluster;
  readonly nodes: readonly api.ApiNode[];
  readonly services: readonly api.ApiService[];
  /** Tasks whose desired state is running or, for jobs, complete. */
  readonly tasks: readonly Pick<api.ApiTask, 'ServiceID' | 'NodeID'>[];
  readonly networks: readonly api.ApiNetwork[];
  readonly secrets: readonly api.ApiFile[];
  readonly configs: readonly api.ApiFile[];
  readonly volumes: readonly api.ApiVolume[];
  /** It is natswarm's, and moves to Docker Swarm. */
  readonly isNatswarm: boolean;
}
