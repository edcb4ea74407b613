// Jobs: services whose tasks run until they have done their work.

import { create, docker, get, type Row } from './row.ts';

const job = (name: string, flagged: string, script: string, more: object = {}): Row =>
  docker(
    `service create --quiet --name ${name} ${flagged} natswarm-sleep:1 sh -c '${script}'`,
    more,
  );
const list = "service ls --format '{{.Name}} {{.Mode}} {{.Replicas}}'";
const ps = (name: string, more: object = {}): Row =>
  docker(`service ps --format '{{.Name}} {{.DesiredState}} {{.CurrentState}} {{.Error}}' ${name}`, {
    unordered: true,
    ...more,
  });

export const jobs: readonly Row[] = [
  job('thrice', '--mode replicated-job --replicas 3 --max-concurrent 2', 'exit 0'),
  docker(list),
  docker('service ls --filter mode=replicated-job'),
  ps('thrice'),
  docker('service inspect thrice'),
  docker('service inspect --pretty thrice'),
  get('services/thrice?insertDefaults=true'),
  docker("service inspect --format '{{.JobStatus.JobIteration.Index}}' thrice"),
  // A filter by the name of a slot would find the first slot's task as well, now and then: it is named after its node, by a random ID.
  job('alone', '--mode replicated-job', 'exit 0'),
  docker('service ps --quiet --no-trunc alone', { keep: 'task' }),
  docker('inspect --type task {task}'),
  docker('service update --quiet --label-add l=1 thrice'),
  docker("service inspect --format '{{.JobStatus.JobIteration.Index}}' thrice"),
  docker('service scale --detach thrice=4'),
  docker(list, { until: /4\/4 completed/ }),
  docker('service update --quiet --max-concurrent 1 --replicas 2 --force thrice'),
  docker(list),
  docker("service inspect --format '{{json .Spec.Mode}} {{json .UpdateStatus}}' thrice"),
  docker('service rollback --quiet thrice'),
  docker("service inspect --format '{{json .Spec.Mode}} {{.JobStatus.JobIteration.Index}}' thrice"),
  docker("service inspect --format '{{json .UpdateStatus}}' thrice", {
    differs: 'Swarm goes on to say that it rolls back, for ever',
    natswarm: /null/,
  }),
  docker('service update --update-parallelism 2 thrice'),
  docker('service update --detach --replicas-max-per-node 1 thrice'),
  job('each', '--mode global-job', 'exit 0'),
  docker(`${list} --filter name=each`),
  ps('each'),
  docker('service inspect each'),
  docker('service scale each=2'),
  docker('service update --detach --max-concurrent 2 each'),
  job('stays', '--detach --mode replicated-job --stop-grace-period 1s', 'sleep 1000'),
  ps('stays', { until: /Running/ }),
  docker(`${list} --filter name=stays`),
  job(
    'breaks',
    '--detach --mode replicated-job --restart-max-attempts 1 --restart-delay 10ms',
    'exit 3',
  ),
  ps('breaks', { until: /(Shutdown Failed[^]*){2}/, unordered: false }),
  job('wrong', '--mode replicated-job --update-delay 1s', 'exit 0'),
  job('wrong', '--mode global-job --replicas 2', 'exit 0'),
  job('wrong', '--mode replicated --max-concurrent 2', 'exit 0'),
  job('wrong', '--mode job', 'exit 0'),
  create({ Mode: { ReplicatedJob: {} }, UpdateConfig: {} }),
  create({ Mode: { ReplicatedJob: { MaxConcurrent: -1 } } }),
  create({ Mode: { ReplicatedJob: {}, GlobalJob: {} } }),
  docker('service rm thrice alone each stays breaks'),
];
