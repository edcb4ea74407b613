// What the pages name exists in the code, and what the code offers to people is named on a page: subjects, routes, flags,
// variables, commands, and benchmarks. A failure lists the missing names.

import { describe, expect, test } from '@jest/globals';
import { subjects } from '../../bus/subjects.ts';
import { addCommands, program } from '../../cmd/program.ts';
import { commands } from '../../domain/interface/commands/mod.ts';
import { definitionOf, operationNames } from '../../domain/interface/operations/mod.ts';
import { documents, manual, matchesOf, prose, rowsOf } from '../support/documents.ts';
import { isProduct, projectFiles, readProjectFile } from '../support/project-files.ts';

const code = projectFiles
  .filter((file) => !file.endsWith('.md') && file !== 'package-lock.json')
  .filter((file) => !file.startsWith('test/unit/docs') && !file.startsWith('test/fixtures/'))
  .map(readProjectFile)
  .join('\n');

/** Names that the pages have and `isThere` does not know, as `page: name`. */
const unknown = (
  pages: readonly string[],
  pattern: RegExp,
  isThere: (name: string) => boolean,
  read: (page: string) => string = readProjectFile,
): readonly string[] =>
  pages.flatMap((page) =>
    matchesOf(read(page), pattern)
      .filter((name) => !isThere(name))
      .map((name) => `${page}: ${name}`),
  );

/** Names of which the page says nothing, as `page: name`. */
const unnamed = (page: string, names: readonly string[]): readonly string[] => {
  const text = readProjectFile(page);
  return names.filter((name) => !text.includes(`\`${name}`)).map((name) => `${page}: ${name}`);
};

describe('subjects of the bus', () => {
  const verbsOf = (type: string): readonly string[] =>
    matchesOf(
      new RegExp(`type ${type} =[^;]+;|const ${type} = [^;]+;`).exec(
        readProjectFile('bus/subjects.ts'),
      )?.[0] ?? '',
      /'(\w+)'/g,
    );
  const built = [
    ...verbsOf('agentVerbs').map((verb) => subjects.agent('<node>', verb as 'hello')),
    ...verbsOf('nodeVerbs').map((verb) => subjects.node('<node>', verb as 'assign')),
    ...verbsOf('ManagerVerb').map((verb) => subjects.manager('<node>', verb as 'beat')),
    ...Object.keys(commands).map(subjects.command),
    subjects.leader,
    subjects.commands,
    subjects.client('<client>', '<noun>.<verb>'),
    subjects.event('<kind>', '<stack>', '<name>', '<action>'),
    ...verbsOf('ActorVerb').map((verb) => subjects.actor('<client>', '<actor>', verb as 'send')),
    subjects.actorTree('<client>'),
    subjects.actorRequest('<client>', '<actor>', '<verb>' as 'get'),
    subjects.actorTreeRequest('<client>'),
    subjects.forwardTarget(subjects.actorRequest('<client>', '<actor>', '<verb>' as 'get')).subject,
    subjects.actorResponse('<client>', '<relay>', '<number>'),
  ];
  const isSubject = (name: string): boolean =>
    built.includes(name) ||
    // a family of them
    name === subjects.command('<noun>.<verb>') ||
    built.some((subject) => subject.startsWith(`${name.replace(/\.>?$/, '')}.`));

  test('every one is built of every kind of verb', () => {
    expect(built.length).toBeGreaterThan(25);
  });
  test('every one that a page names exists', () => {
    expect(unknown(documents, /natswarm\.v1[\w.<>]*/g, isSubject)).toEqual([]);
  });
  test('every one that exists is named in docs/internals/bus.md', () => {
    const ofOperations = operationNames.map(subjects.command);
    const internal = built.filter((subject) => !ofOperations.includes(subject));
    expect(unnamed('docs/internals/bus.md', internal)).toEqual([]);
  });
});

describe('routes', () => {
  const sources = projectFiles.filter((file) => /^api\/routes\/.*\.ts$/.test(file));
  const served = sources.flatMap((file) =>
    [...readProjectFile(file).matchAll(/^ +'([A-Z]+) (\/[^']+)'/gm)].map(
      ([, method = '', path = '']) => ({ method, path }),
    ),
  );
  const ofOperations = operationNames.flatMap((name) => {
    const [method, path] = definitionOf(name).http?.route.split(' ') ?? [];
    return method && path ? { method, path } : [];
  });
  const own = [...served, ...ofOperations].filter(({ path }) => path.startsWith('/natswarm/'));
  const joinPaths = matchesOf(
    readProjectFile('api/listeners/join-routes.ts'),
    /'(?:GET|POST) (\/v1\/[\w/<>]+)'/g,
  );

  test('they are found in the code', () => {
    expect(own.length).toBeGreaterThan(3);
    expect(joinPaths.length).toBeGreaterThan(5);
  });
  test('of natswarm: each is named with its method, in docs/bus-operations.md if it is an operation, else in docs/api.md', () => {
    const routesOf = (routes: typeof own): readonly string[] =>
      routes.filter((route) => own.includes(route)).map(({ method, path }) => `${method} ${path}`);
    expect(unnamed('docs/bus-operations.md', routesOf(ofOperations))).toEqual([]);
    expect(unnamed('docs/api.md', routesOf(served))).toEqual([]);
  });
  test('of the join listener: each is named in docs/internals/api.md', () => {
    const text = readProjectFile('docs/internals/api.md');
    expect(joinPaths.filter((path) => !text.includes(` ${path}\``))).toEqual([]);
  });
  test('every one that a page names exists', () => {
    const words = (path: string): string => path.replaceAll(/<\w+>|\{\w+\}|\b[A-Z]{3,}\b/g, '*');
    const known = new Set([...own.map(({ path }) => path), ...joinPaths].map(words));
    const isThere = (path: string): boolean => known.has(words(path));
    const pattern = /(?:(?:GET|POST|PUT|DELETE) |http:\/\/\.|`)(\/(?:v1|natswarm)\/[\w/<>{}]+)/g;
    expect(unknown(documents, pattern, isThere)).toEqual([]);
  });
  test('of Docker: each is within a path that docs/internals/api.md names', () => {
    const table = /^## Routes$([\s\S]*?)^## /m.exec(prose('docs/internals/api.md'))?.[1] ?? '';
    const named = matchesOf(table, /`(?:[A-Z]+ )?(\/[^`?]+)/g);
    const isNamed = (path: string): boolean =>
      named.some((name) =>
        name.endsWith('…') ? path.startsWith(name.slice(0, -1)) : path === name,
      );
    const missing = served.filter(({ path }) => !path.startsWith('/natswarm/') && !isNamed(path));
    expect(missing.map(({ method, path }) => `${method} ${path}`)).toEqual([]);
  });
});

describe('commands and flags', () => {
  addCommands();
  // the last one is a package's: see cmd/run-command.ts
  const offered = [...program.commands.map((command) => command.name()), 'complete'];

  test('every command is described on a page', () => {
    const text = manual();
    expect(offered.filter((name) => !text.includes(`natswarm ${name}`))).toEqual([]);
  });
  test('every command that a page shows exists', () => {
    const pattern = /(?:`|^ {4}(?:\$ )?|^\$ )natswarm ([a-z-]+)\b/gm;
    expect(unknown(documents, pattern, (name) => offered.includes(name))).toEqual([]);
  });
  test('every flag of a command is described', () => {
    const text = manual();
    const missing = program.commands.flatMap((command) =>
      command.options
        .filter(({ long }) => !text.includes(`${long}`))
        .map(({ long }) => `${command.name()} ${long}`),
    );
    expect(missing).toEqual([]);
  });
  test('every flag that a page names exists: here, or among the flags of Docker in docs/compatibility.md', () => {
    const dockers = readProjectFile('docs/compatibility.md');
    const own = program.commands.flatMap((command) => command.options.map(({ long }) => long));
    const isThere = (flag: string): boolean =>
      own.includes(flag) || code.includes(flag) || dockers.includes(flag);
    const others = documents.filter((page) => page !== 'docs/compatibility.md');
    // lines of other programs have flags of theirs
    const programs =
      'ansible[a-z-]*|apt|apt-get|cp|curl|dpkg|git|ip|iptables|journalctl|jq|nats (?:stream|consumer)|node|npm|npx|openssl|restic check|systemctl';
    const foreign = new RegExp(`^.*(?<![\\w/.-])(?:${programs}) .*$`, 'gm');
    const withoutForeign = (page: string): string =>
      readProjectFile(page)
        .replaceAll(foreign, '')
        .replaceAll(/^```(?:yaml|iptables)[\s\S]*?^```/gm, '');
    expect(unknown(others, /(?<![\w-])--[a-z][\w-]*/g, isThere, withoutForeign)).toEqual([]);
  });
  test('every variable of the environment that a page names exists', () => {
    const known = new Set(
      program.commands.flatMap((command) => command.options.map(({ envVar }) => envVar)),
    );
    const isThere = (name: string): boolean => known.has(name) || code.includes(name);
    const pattern = /\b(?:NATSWARM|CHAOS|LOGS|PASSTHROUGH|POWERCUT)_[A-Z_]+[A-Z]\b/g;
    expect(unknown(documents, pattern, isThere)).toEqual([]);
  });
});

describe('labels', () => {
  const read = projectFiles
    .filter((file) => /^domain\/(?:spec|orchestration\/network)\//.test(file))
    .flatMap((file) => matchesOf(readProjectFile(file), /'(natswarm\.[a-z][a-z.-]*[a-z])'/g));
  const set = read.filter((name) => name.startsWith('natswarm.network'));

  test('every one that the code takes has its row in docs/labels.md', () => {
    const rows = rowsOf('docs/labels.md');
    expect(read.length).toBeGreaterThan(15);
    expect(read.filter((name) => !rows.has(name) && !set.includes(name))).toEqual([]);
  });
  test('every one that a page names exists', () => {
    const pattern = /(?:`|label(?:-add|-rm)?[ =])(natswarm\.(?!v1)[a-z][a-z.-]*[a-z])(?=[`=: ])/g;
    const isEvent = (name: string): boolean =>
      code.includes(`'${name}'`) || /\.(?:task|service|release|sock)/.test(name);
    expect(unknown(documents, pattern, (name) => read.includes(name) || isEvent(name))).toEqual([]);
  });
});

test('docs/compatibility.md names all that is refused because it is missing', () => {
  const page = readProjectFile('docs/compatibility.md').split('## What is missing')[1] ?? '';
  const missing = projectFiles
    .filter(isProduct)
    .flatMap((file) =>
      matchesOf(readProjectFile(file), /notSupportedYet\(\s*['`]([^'`$]+) (?:are|is)['`]/g),
    )
    // a manager without the tools of a CA, which is none that anybody runs
    .filter((what) => !/external CAs|rotation of the root CA/.test(what));
  expect(missing).not.toEqual([]);
  const known = page.toLowerCase();
  expect(missing.filter((what) => !known.includes(what.toLowerCase()))).toEqual([]);
});

test('every line of the log that docs/troubleshooting.md explains is logged somewhere', () => {
  const table =
    /^## Log messages$([\s\S]*?)^## /m.exec(readProjectFile('docs/troubleshooting.md'))?.[1] ?? '';
  const cells = matchesOf(table, /^\| (`[^|]+) \|/gm).flatMap((cell) =>
    matchesOf(cell, /`(\w+)`/g),
  );
  expect(cells.length).toBeGreaterThan(30);
  expect(cells.filter((name) => name !== 'msg' && !code.includes(`'${name}'`))).toEqual([]);
});

describe('files', () => {
  const base = new Set(projectFiles.map((file) => file.split('/').at(-1)));
  test('every source file that a page names exists, by its path or by its name alone', () => {
    const isThere = (path: string): boolean =>
      path.includes('/') ? projectFiles.includes(path) : base.has(path);
    expect(unknown(documents, /(?<![\w.}/*])\w[\w./-]*\.ts\b/g, isThere)).toEqual([]);
  });
});

test('every identifier that the glossary says is in the code is there', () => {
  const rows = [...readProjectFile('docs/internals/glossary.md').matchAll(/^\| (.*) \|$/gm)];
  // of four columns the last one, of two the first one
  const cells = rows.map(([, row = '']) => row.split(' | ')).map((row) => row[3] ?? row[0] ?? '');
  const named = cells.flatMap((cell) => matchesOf(cell, /`'?([A-Za-z]\w*)'?`/g));
  expect(named.length).toBeGreaterThan(50);
  expect(named.filter((name) => !new RegExp(`\\b${name}\\b`).test(code))).toEqual([]);
});

describe('benchmarks and soaks', () => {
  const rows = rowsOf('docs/internals/benchmarks.md');
  const names = (file: string, pattern: RegExp): readonly string[] =>
    matchesOf(readProjectFile(file), pattern);
  const benches = names('test/bench/run.ts', /^ {2}'?([\w-]+)'?: \(\) => import/gm);
  const soaks = names('test/soak/run.ts', /case '(\w+)':/g);

  test('they are found in the code', () => {
    expect(benches.length).toBeGreaterThan(10);
    expect(soaks).toEqual([
      'kills',
      'window',
      'traffic',
      'clients',
      'compose',
      'foreign',
      'reboot',
      'hostile',
    ]);
  });
  test.each(['bench', 'soak'])('npm run %s: every name that a page gives exists', (script) => {
    const known = script === 'bench' ? [...benches, 'against'] : soaks;
    const pattern = new RegExp(`npm run ${script} -- ([a-z][a-z-]*)`, 'g');
    expect(unknown(documents, pattern, (name) => known.includes(name))).toEqual([]);
  });
  test('benchmarks.md has exactly one row for each benchmark, and every soak has its command in testing.md', () => {
    const text = readProjectFile('docs/internals/testing.md');
    expect([...rows.keys()].toSorted()).toEqual(benches.toSorted());
    expect(soaks.filter((name) => !text.includes(`npm run soak -- ${name}`))).toEqual([]);
  });
});
