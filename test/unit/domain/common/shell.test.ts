import { execFileSync } from 'node:child_process';
import { expect, test } from '@jest/globals';
import { shellWord, shellWords } from '../../../../domain/common/shell.ts';
import { directoryName } from '../../../../domain/orchestration/volume-placement/directories.ts';
import { moveAdvice } from '../../../../domain/orchestration/volume-placement/outage.ts';
import { isProduct, projectFiles, readProjectFile } from '../../../support/project-files.ts';

const awkward = [
  '/srv/My Photos',
  '/a/$(echo ran)`echo ran`',
  "it's",
  'a\\b',
  '*',
  '~',
  '',
  'a;b',
  '#',
  '{a,b}',
  'é"!',
];

test.each(['sh', 'bash'])('%s reads each word as it was', (shell) => {
  const output = execFileSync(shell, ['-c', `printf '%s|' ${shellWords(awkward)}`]);
  expect(output.toString()).toBe(`${awkward.join('|')}|`);
});

test.each(['shop_db', '/srv/my-app/data', 'root@10.0.0.1:22', 'a=b,c'])(
  '%s needs no quotes',
  (word) => {
    expect(shellWord(word)).toBe(word);
  },
);

test('advice quotes the path of a directory', () => {
  expect(moveAdvice(directoryName('/srv/My Photos'))).toContain(
    `"natswarm volume adopt '/srv/My Photos' --node NODE"`,
  );
});

const commands = [
  'natswarm (?:-H|alert|client [a-z-]+|events|logs|migrate|node|proxy|rebalance|recovery|registry|release|secret|volume)',
  'docker (?:-H|config|container|exec|network|node|restart|secret|service|volume|stack ps|context (?:use|rm|create))',
];
/** A printed command ends at a quotation mark, or where its sentence goes on. */
const printed = new RegExp(
  `(?:${commands.join('|')}) (?:\\$\\{[^}]*\\}|(?![.,;:] |\\.\\$|:\\\\n)[^"\`\\n])*`,
  'g',
);
/** Quoted values, and text of our own: flags, label names, verbs and numbers. */
const safe =
  /^shell|[Ff]lags?\b|Labels?\b|^(?:default\w+|verb|node|Role|source\.kind|replicas)$|Number$|^isBack|^availabilities/;

test('every value in a printed command is quoted, because paths and hostnames can hold $(…)', () => {
  const sources = projectFiles.filter((file) => isProduct(file) && /\.tsx?$/.test(file));
  const unquoted = sources.flatMap((file) =>
    (readProjectFile(file).match(printed) ?? []).flatMap((command) =>
      [...command.matchAll(/\$\{([^}]*)/g)].flatMap(([, value = '']) =>
        safe.test(value) ? [] : `${file}: ${value}`,
      ),
    ),
  );
  expect(unquoted).toEqual([]);
});
