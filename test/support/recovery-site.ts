// A shop to lose and recover: PostgreSQL, and a locally built web application with SQLite and uploads, behind HTTPS on servers of
// ssh-hosts.ts. Its bucket is on the fabric, and so outlives the servers.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseRecoveryFile } from '../../domain/volumes/recovery/file.ts';
import { BASH, imageArchive, SLEEP, until } from './engine.ts';
import type { Laptop } from './hosts/laptop.ts';
import { must } from './hosts/processes.ts';
import { importTraefik, through, TRAEFIK, visit } from './https.ts';
import { Pebble } from './pebble.ts';
import { cheapKey } from './restic-keys.ts';
import type { SshHost, SshHosts } from './ssh-hosts.ts';

const tools = dirname(process.env['NATSWARM_BIN'] ?? '/usr/local/lib/natswarm/bin');
const password = 'repository-key';

/** SeaweedFS's S3 server. */
export class Bucket {
  static readonly port = 8_333;
  /** The variables of the secret `restic`. */
  readonly settings: Readonly<Record<string, string>>;
  readonly #hosts: SshHosts;
  readonly #url: string;
  #server: ChildProcess | undefined;

  constructor(hosts: SshHosts) {
    this.#hosts = hosts;
    this.#url = `http://${hosts.fabric.gateway}:${Bucket.port}`;
    this.settings = {
      AWS_ACCESS_KEY_ID: 'backup',
      AWS_SECRET_ACCESS_KEY: 'storage-key',
      RESTIC_REPOSITORY: `s3:${this.#url}/backups`,
      RESTIC_PASSWORD: password,
    };
  }

  async start(): Promise<void> {
    const { fabric } = this.#hosts;
    const dir = join(this.#hosts.dir, 'bucket');
    await mkdir(dir);
    const [program, ...args] = [
      ...fabric.enter,
      // its sockets have fixed names in /tmp, where another server would find them
      ...'unshare --mount sh -ec'.split(' '),
      'mount --bind "$0" /tmp; cd /tmp; exec "$@"',
      dir,
      ...`setpriv --pdeathsig=KILL ${tools}/seaweedfs/bin/weed server -s3 -metricsPort=9324`.split(
        ' ',
      ),
      ...'-master.volumeSizeLimitMB=512 -volume.max=50 -master.telemetry=false'.split(' '),
      `-ip=${fabric.gateway}`,
      '-dir=/tmp',
    ];
    this.#server = spawn(program, args, {
      cwd: dir,
      env: { PATH: process.env['PATH'], ...this.settings },
      stdio: 'ignore',
    });
    await until(
      async () => (await fabric.exec(['curl', '-s', this.#url])).code === 0,
      30_000,
      'S3',
    );
  }

  async stop(): Promise<void> {
    if (this.#server?.kill('SIGKILL') === true) await once(this.#server, 'exit');
  }

  /** Of all repositories but the state's, which has a key of its own. */
  async changePassword(from: string, to: string): Promise<void> {
    for (const path of await this.#keyFiles())
      if (!path.startsWith('_state')) await this.#replaceKey(path, from, to);
  }

  /** Makes the repositories of the laptop's recovery.json open at once. Their passwords and contents stay. */
  async cheapenKeys(): Promise<void> {
    const { stateKey } = parseRecoveryFile(await this.#hosts.laptop.must('cat', 'recovery.json'));
    for (const path of await this.#keyFiles())
      await this.#replaceKey(path, path.startsWith('_state') ? stateKey : password);
  }

  /** Puts the bucket over its quota. */
  async exhaust(): Promise<void> {
    const { enter, gateway } = this.#hosts.fabric;
    const commands =
      's3.bucket.quota -name=backups -op=set -sizeMB=1\nlock\ns3.bucket.quota.enforce -apply\nunlock';
    await must([
      ...enter,
      'sh',
      '-c',
      `echo "$0" | ${tools}/seaweedfs/bin/weed shell -master=${gateway}:9333`,
      commands,
    ]);
  }

  /** Each object's name, time and checksum. */
  async listing(): Promise<readonly string[]> {
    const xml = await this.#s3('?list-type=2');
    return xml.match(/<Contents>.*?<\/Contents>/gs) ?? [];
  }

  /** The counters of requests that write. They show a lock that was removed again, which no listing does. */
  async writeCounters(): Promise<readonly string[]> {
    const metrics = await this.#curl(`http://${this.#hosts.fabric.gateway}:9324/metrics`);
    return metrics.match(/^SeaweedFS_s3_request_total.*type="(?:PUT|POST|DELETE)".*/gm) ?? [];
  }

  async #keyFiles(): Promise<readonly string[]> {
    return (await this.listing()).flatMap((one) => /<Key>([^/]+\/keys\/\w+)</.exec(one)?.[1] ?? []);
  }

  async #replaceKey(path: string, from: string, to = from): Promise<void> {
    const { id, text } = cheapKey(await this.#s3(`/${path}`), from, to);
    if (path.endsWith(id)) return;
    const headers = ['-H', 'Content-Type: application/json', '-H', `x-amz-content-sha256: ${id}`];
    await this.#s3(`/${dirname(path)}/${id}`, '-XPUT', ...headers, '--data-binary', text);
    await this.#s3(`/${path}`, '-XDELETE');
  }

  #s3(path: string, ...args: string[]): Promise<string> {
    const { AWS_ACCESS_KEY_ID: user, AWS_SECRET_ACCESS_KEY: key } = this.settings;
    const signed = ['--aws-sigv4', 'aws:amz:us-east-1:s3', '--user', `${user}:${key}`];
    return this.#curl(...signed, ...args, `${this.#url}/backups${path}`);
  }

  #curl(...args: string[]): Promise<string> {
    return must([...this.#hosts.fabric.enter, 'curl', '-sSf', ...args]);
  }
}

/** Runs `natswarm recovery enable`. No scheduled backup or verification is due in the next eleven hours. */
export async function enableRecovery({ laptop }: SshHosts, bucket: Bucket): Promise<string> {
  const lines = Object.entries(bucket.settings).map((entry) => entry.join('='));
  await laptop.write('restic.env', lines.join('\n'));
  await laptop.must(...BASH, 'docker secret create restic restic.env && rm restic.env');
  const later = `0 ${(new Date().getUTCHours() + 12) % 24} * * *`;
  return mustRunLong(
    laptop,
    `natswarm recovery enable --secret restic --output recovery.json --schedule '${later}' --verify-schedule '${later}'`,
  );
}

/** Runs a script that may take minutes, and returns its standard output. */
export async function mustRunLong(where: SshHost | Laptop, script: string): Promise<string> {
  const { code, stdout, stderr } = await where.exec([...BASH, script], { timeoutMs: 600_000 });
  if (code !== 0) throw new Error(`${script}: ${code}: ${stderr} ${stdout}`);
  return stdout.trim();
}

/** Leaves natswarm installed, but without a swarm, containers or volumes, and with only one image. */
export async function wipe(host: SshHost, kept = TRAEFIK): Promise<void> {
  await mustRunLong(
    host,
    `set -eo pipefail
    [ ! -e /var/lib/natswarm/node.json ] || docker -H unix:///run/natswarm.sock swarm leave --force
    until docker ps -aq | xargs -r docker rm --force --volumes; do sleep 0.2; done
    docker volume prune --all --force
    docker create --name=keeper ${kept}
    docker image prune --all --force
    docker rm keeper`,
  );
}

const postgres = (): string => `/usr/lib/postgresql/${readdirSync('/usr/lib/postgresql').at(-1)}`;

/** Like the official image, it silently makes a new database on an empty volume. */
const startDatabase = `#!/bin/sh -e
mkdir -p $PGDATA && chown 999 $PGDATA && chmod 700 $PGDATA
[ -f $PGDATA/PG_VERSION ] || { su postgres -c 'initdb --no-sync' && echo 'host all all all trust' >>$PGDATA/pg_hba.conf; }
exec su postgres -c 'exec postgres -h "*" -k /tmp'`;

/** POST /cgi-bin/shop?N stores N in all three places. GET lists what each has, and SQLite's integrity check. */
const application = `#!/bin/sh -e
pg() { psql -h db -U postgres -qAt -c 'set client_min_messages = error; create table if not exists orders (n int)' -c "$1"; }
lite() { sqlite3 -cmd '.timeout 60000' /data/shop.db 'create table if not exists carts (n int)' "$1"; }
n=$QUERY_STRING
trap 'printf "Status: 500 Failed\\r\\n\\r\\n"' EXIT
if [ "$REQUEST_METHOD" = POST ]; then
  pg "insert into orders values ($n)"
  lite "insert into carts values ($n)"
  echo "$n" | dd of="/uploads/$n" conv=fsync 2>/dev/null
  body=stored
else
  body=$(pg 'select n from orders' && echo / && lite 'select n from carts' && echo / &&
    find /uploads -type f -exec cat {} + && echo / && lite 'pragma integrity_check')
fi
trap - EXIT
printf 'Content-Type: text/plain\\r\\n\\r\\n%s' "$body"`;

export const domain = 'shop.example.org';
const healthcheck = (test: string): object => ({
  test,
  interval: '2s',
  start_period: '1m',
  start_interval: '500ms',
});

/** `web` belongs on s2, and `db` on the node with the label, s3. */
const project = {
  name: 'shop',
  services: {
    db: {
      build: 'db',
      volumes: ['db:/var/lib/postgresql/data'],
      healthcheck: healthcheck('pg_isready -h 127.0.0.1 -U postgres'),
      deploy: { placement: { constraints: ['node.labels.disk==ssd'] } },
    },
    web: {
      build: 'web',
      volumes: ['data:/data', 'uploads:/uploads'],
      healthcheck: healthcheck('wget -qO- http://127.0.0.1/'),
      deploy: {
        labels: { 'natswarm.http.host': domain, 'natswarm.http.port': '80' },
        placement: { constraints: ['node.hostname==s2'] },
      },
    },
    report: {
      image: SLEEP,
      command: ['true'],
      deploy: { mode: 'replicated-job', labels: { 'natswarm.schedule': '*/10 * * * * *' } },
    },
  },
  volumes: { db: {}, data: {}, uploads: {} },
};

export class Shop {
  readonly pebble: Pebble;
  /** The writes that the application has acknowledged. */
  readonly acknowledged: number[] = [];
  readonly #hosts: SshHosts;
  #written = 0;

  constructor(hosts: SshHosts) {
    this.#hosts = hosts;
    this.pebble = new Pebble(hosts.dir, hosts.fabric);
  }

  /** Makes s1, s2 and s3 managers, and deploys. The other servers get only the proxy's image, which a registry would serve. */
  async deploy(): Promise<void> {
    const { all, fabric, laptop } = this.#hosts;
    await Promise.all([
      this.pebble.start(),
      fabric.connectMachine(`nsr${process.pid}`),
      this.#writeProject(),
    ]);
    await this.pebble.resolve(domain, this.#hosts.host(1).ip);
    const archive = join(this.#hosts.dir, 'traefik.tar');
    const [first, ...others] = all as [SshHost, ...SshHost[]];
    await must([
      ...BASH,
      `${importTraefik('"$@"')} && "$@" save ${TRAEFIK} >${archive}`,
      'import',
      ...first.entering,
      'docker',
    ]);
    for (const host of others) await host.feed(archive, 'docker', 'load');
    await first.feed(await imageArchive(), 'docker', 'load');
    await mustRunLong(
      laptop,
      `set -e
      natswarm node add root@s1 --init
      natswarm node add root@s2 root@s3 --manager
      docker node update --label-add disk=ssd s3
      natswarm proxy enable ${this.pebble.flags.join(' ')} --image=${TRAEFIK}
      natswarm deploy
      rm -r compose.yaml db web`,
    );
  }

  /** Writes through this server, one request after the other, until the work ends. Returns the distinct responses. */
  async writeDuring(host: SshHost, work: () => Promise<unknown>): Promise<readonly string[]> {
    const responses = new Set<string>();
    const working = work();
    const settled = Promise.allSettled([working]);
    do {
      const n = ++this.#written;
      const response = await this.#request(host, 'POST', n);
      responses.add(response);
      if (response === '200 stored') this.acknowledged.push(n);
    } while (!(await Promise.race([settled, sleep(250)])));
    await working;
    return [...responses];
  }

  /** Resolves when this many more writes are acknowledged. */
  untilWritten(count: number): Promise<void> {
    const total = this.acknowledged.length + count;
    return until(() => this.acknowledged.length >= total, 20_000, 'writes');
  }

  /** Reads through this server over HTTPS. Returns the writes that each store lacks, and the result of SQLite's check. */
  async audit(host: SshHost, writes: readonly number[]): Promise<Record<string, unknown>> {
    const response = await this.#request(host, 'GET');
    if (!response.startsWith('200 ')) throw new Error(`${host.name}: ${response}`);
    const sections = response.slice('200 '.length).split('/');
    const [postgres, sqlite, uploads] = sections.map((section) => {
      const stored = new Set(section.split('\n').map(Number));
      return writes.filter((n) => !stored.has(n));
    });
    return { postgres, sqlite, uploads, integrity: sections[3]?.trim() };
  }

  /** The certificate that this server presents, PEM-encoded. */
  certificate({ ip }: SshHost): Promise<string> {
    const script = `openssl s_client -connect ${ip}:443 -servername ${domain} </dev/null | openssl x509`;
    return must([...this.#hosts.fabric.enter, ...BASH, script]);
  }

  #request({ ip }: SshHost, method: string, n = 0): Promise<string> {
    const target = through(ip, `https://${domain}`, this.pebble.rootFile);
    return visit({ ...target, method, path: `/cgi-bin/shop?${n}` }, 60_000);
  }

  async #writeProject(): Promise<void> {
    const { laptop } = this.#hosts;
    await laptop.write('compose.yaml', JSON.stringify(project));
    await laptop.write('web/shop', application);
    await laptop.write(
      'web/Dockerfile',
      `${baseImage()}\nCOPY shop /www/cgi-bin/\nCMD ["/bin/start-web"]`,
    );
    await pack(laptop, 'web', `$(programs ${postgres()}/bin/psql /usr/bin/sqlite3)`);
    await postgresImage(laptop);
  }
}

const baseImage = (): string =>
  `FROM ${SLEEP}\nADD root.tar /\nENV PATH=${postgres()}/bin:/usr/bin:/bin`;

/** A build context holds this machine's programs and their libraries. */
const pack = (laptop: Laptop, dir: string, files: string): Promise<unknown> =>
  must([
    ...BASH,
    `set -e; cd ${laptop.home}/project; chmod +x ${dir}/*; chown -R --reference=. .
    programs() { echo "$@" $(ldd "$@" | grep -o '/lib[^ ]*[.]so[^ ]*' | sort -u); }
    tar -chf ${dir}/root.tar --exclude=bitcode ${files}`,
  ]);

/** Writes the build context `db`. */
export async function postgresImage(laptop: Laptop): Promise<void> {
  await laptop.write('db/start', startDatabase);
  await laptop.write(
    'db/Dockerfile',
    `${baseImage()} PGDATA=/var/lib/postgresql/data\nCOPY start /\nRUN echo postgres:x:999:999::/:/bin/sh >>/etc/passwd\nSTOPSIGNAL INT\nCMD ["/start"]`,
  );
  await pack(
    laptop,
    'db',
    `${postgres()}/lib /usr/share/postgresql /usr/share/zoneinfo/UTC $(programs ${postgres()}/bin/{postgres,initdb,pg_isready,psql})`,
  );
}
