// The settings that all projects of jest.config.json share.

/** These packages exist only as ES modules, which jest loads only with an experimental flag. So they are compiled like the source. */
const esModules = ['commander', 'string-width', 'strip-ansi', 'ansi-regex', 'get-east-asian-width'];

export default {
  modulePathIgnorePatterns: ['<rootDir>/dist'],
  testEnvironment: '<rootDir>/test/support/jest-environment.ts',
  transform: { '\\.ts$|/node_modules/.+\\.js$': '@swc/jest' },
  transformIgnorePatterns: [`/node_modules/(?!(${esModules.join('|')})/)`],
};
