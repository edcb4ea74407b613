// Collects the licence notices of the npm packages in the bundles.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/** The last `node_modules` counts, because a package can have its own copy of another. */
const packageFolder = /^.*node_modules\/(?:@[^/]+\/)?[^/]+/;
const noticeFile = /^(?:licen[cs]e|copying|copyright|notice|third.?party)/i;
const rule = '-'.repeat(78);

/** For packages that name their licence, but do not include its text. */
const standardTexts = {
  ISC: `Permission to use, copy, modify, and/or distribute this software for any purpose with or without fee is hereby granted,
provided that the above copyright notice and this permission notice appear in all copies.

THE SOFTWARE IS PROVIDED "AS IS" AND THE AUTHOR DISCLAIMS ALL WARRANTIES WITH REGARD TO THIS SOFTWARE INCLUDING ALL
IMPLIED WARRANTIES OF MERCHANTABILITY AND FITNESS. IN NO EVENT SHALL THE AUTHOR BE LIABLE FOR ANY SPECIAL, DIRECT,
INDIRECT, OR CONSEQUENTIAL DAMAGES OR ANY DAMAGES WHATSOEVER RESULTING FROM LOSS OF USE, DATA OR PROFITS, WHETHER IN AN
ACTION OF CONTRACT, NEGLIGENCE OR OTHER TORTIOUS ACTION, ARISING OUT OF OR IN CONNECTION WITH THE USE OR PERFORMANCE OF
THIS SOFTWARE.`,
  MIT: `Permission is hereby granted, free of charge, to any person obtaining a copy of this software and associated
documentation files (the "Software"), to deal in the Software without restriction, including without limitation the
rights to use, copy, modify, merge, publish, distribute, sublicense, and/or sell copies of the Software, and to permit
persons to whom the Software is furnished to do so, subject to the following conditions:

The above copyright notice and this permission notice shall be included in all copies or substantial portions of the
Software.

THE SOFTWARE IS PROVIDED "AS IS", WITHOUT WARRANTY OF ANY KIND, EXPRESS OR IMPLIED, INCLUDING BUT NOT LIMITED TO THE
WARRANTIES OF MERCHANTABILITY, FITNESS FOR A PARTICULAR PURPOSE AND NONINFRINGEMENT. IN NO EVENT SHALL THE AUTHORS OR
COPYRIGHT HOLDERS BE LIABLE FOR ANY CLAIM, DAMAGES OR OTHER LIABILITY, WHETHER IN AN ACTION OF CONTRACT, TORT OR
OTHERWISE, ARISING FROM, OUT OF OR IN CONNECTION WITH THE SOFTWARE OR THE USE OR OTHER DEALINGS IN THE SOFTWARE.`,
};

/**
 * Returns the source files that have code in a build's output.
 * @type {(metafile: import('esbuild').Metafile) => string[]}
 */
export const bundledSources = ({ outputs }) =>
  Object.values(outputs).flatMap(({ inputs }) => Object.keys(inputs).filter((path) => inputs[path].bytesInOutput > 0));

/** @type {(folder: string, pattern: RegExp) => string[]} */
const readMatching = (folder, pattern) =>
  readdirSync(folder)
    .filter((name) => pattern.test(name))
    .map((name) => readFileSync(join(folder, name), 'utf8').trim());

/** @type {(folder: string, license?: string, author?: string) => string} */
function licenceText(folder, license, author) {
  const files = readMatching(folder, noticeFile);
  if (files.length > 0) return files.join('\n\n');

  const [readme = ''] = readMatching(folder, /^readme/i);
  const copyright = /^Copyright .*/m.exec(readme)?.[0] ?? (author && `Copyright (c) ${author}`);
  if (!copyright) throw new Error(`${folder} cannot be bundled: it has no licence file, and names no author`);
  if (!standardTexts[license])
    throw new Error(`${folder} has no licence file. Add the text of "${license}" to deploy/bundle-notices.js`);
  return `The package has no licence file. This is the standard text of its licence.\n\n${copyright}\n\n${standardTexts[license]}`;
}

/** @type {(folder: string) => string} */
function noticeOf(folder) {
  const { name, version, license, author } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
  return `${rule}\n${name} ${version} (${license})\n${rule}\n${licenceText(folder, license, author?.name ?? author)}\n`;
}

/**
 * Returns the notices of the packages that these source files belong to. Throws if a package has no licence text.
 * @type {(sources: string[]) => string}
 */
export function thirdPartyNotices(sources) {
  const folders = new Set(sources.flatMap((source) => packageFolder.exec(source)?.[0] ?? []));
  const notices = new Set([...folders].map(noticeOf).sort());
  return ["natswarm's daemon, CLI, SDK and dashboard contain the following npm packages.\n", ...notices].join('\n');
}
