// npm runs this when it installs the package. With --build, for a git URL, it builds the extension and the command on Linux.
// On other systems the application's install must succeed, so the command becomes a script that says why it cannot run.
// On Linux it stays the program itself: no wrapper may stand between a supervisor and `hiqlite run`.
'use strict';
const { spawnSync } = require('node:child_process');
const fs = require('node:fs');
const path = require('node:path');

if (process.platform !== 'linux') {
  const message = `hiqlite: Linux only, and this package was installed on ${process.platform}. Run the program without hiqlite, or install and run it in a Linux container`;
  const command = path.join(__dirname, 'bin', 'hiqlite');
  fs.mkdirSync(path.dirname(command), { recursive: true });
  fs.rmSync(command, { force: true }); // it may be a hard link into the package manager's store
  fs.writeFileSync(command, `#!/usr/bin/env node\nconsole.error(${JSON.stringify(message)});\nprocess.exitCode = 1;\n`, { mode: 0o755 });
} else if (process.argv.includes('--build')) {
  const built = spawnSync('sh', ['scripts/bundle', 'packages/npm'], { cwd: path.join(__dirname, '..', '..'), stdio: 'inherit' });
  if (built.error) throw built.error;
  process.exitCode = built.status ?? 1;
}
