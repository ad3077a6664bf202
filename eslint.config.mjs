// The JavaScript linter. scripts/lint.py installs it, names its folder in NODE_PATH, and says on which files it runs.
import { createRequire } from 'node:module';

const require = createRequire(import.meta.url);
const globals = require('globals');

export default [
  require('@eslint/js').configs.recommended,
  { files: ['server/dashboard/**'], languageOptions: { globals: globals.browser } },
  { ignores: ['server/dashboard/**'], languageOptions: { globals: globals.node } },
];
