import { readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from './engine.ts';
import { projectRoot, readProjectFile } from './project-files.ts';

const folder = 'test/fixtures/sdk-programs';

/**
 * Compiles the recorded programs with `declaration`, in a project that has the package. With the browser's entry, it leaves out the
 * programs that need Node.js.
 */
export async function compilePrograms(
  project: string,
  tsc: string,
  module: string,
  entry = 'natswarm/sdk',
): ReturnType<typeof run> {
  const files: string[] = [];
  for (const name of await readdir(join(projectRoot, folder))) {
    const text = readProjectFile(join(folder, name))
      .replaceAll('../../../sdk/mod.ts', entry)
      .replaceAll('../../../sdk/testing.ts', 'natswarm/sdk/testing');
    if (entry.endsWith('/browser') && text.includes('natswarm/sdk/testing')) continue;
    await writeFile(join(project, name), text);
    files.push(name);
  }
  const compilerOptions = {
    module,
    target: 'es2023',
    strict: true,
    esModuleInterop: true,
    skipLibCheck: true,
    declaration: true,
    emitDeclarationOnly: true,
    outDir: 'declarations',
  };
  const config = join(project, 'tsconfig.programs.json');
  await writeFile(config, JSON.stringify({ compilerOptions, files }));
  return run([tsc, '-p', config]);
}
