// Transfers in PostgreSQL, with synchronous commit and one synchronous standby.
import { execFileSync } from 'node:child_process'
import { chownSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePort } from '../../lib/free-port.mjs'

const NOBODY = 65_534
/** The payer's id is the lower one, so that no two transactions deadlock. */
const transferAmong = (wallets) => `\\set a random(1, ${wallets / 2})
\\set b random(${wallets / 2 + 1}, ${wallets})
WITH debit AS (UPDATE wallets SET cents = cents - 1 WHERE id = :a RETURNING id)
UPDATE wallets SET cents = cents + 1 FROM debit WHERE wallets.id = :b;`

/** Returns the transfers per second of each round. */
export async function postgresRates({ wallets, callers, seconds, rounds }) {
  const folder = mkdtempSync(join(tmpdir(), 'skein-postgres-'))
  // PostgreSQL refuses to run as root.
  const user = process.getuid() === 0 ? { uid: NOBODY, gid: NOBODY } : {}
  if (user.uid) chownSync(folder, NOBODY, NOBODY)
  const bin = execFileSync('pg_config', ['--bindir'], { encoding: 'utf8' }).trim()
  const run = (tool, ...args) =>
    execFileSync(join(bin, tool), args, { ...user, cwd: folder, encoding: 'utf8', stdio: 'pipe' })
  const started = []
  async function start(name) {
    const port = `${await freePort()}`
    const options = `-p ${port} -k ${folder} -c listen_addresses=127.0.0.1 -c synchronous_standby_names=*`
    run('pg_ctl', 'start', '-D', name, '-l', `${name}.log`, '-o', options)
    started.push(name)
    return ['-h', '127.0.0.1', '-p', port, '-U', 'bench']
  }
  try {
    run('initdb', '-U', 'bench', '-A', 'trust', 'primary')
    const primary = await start('primary')
    run('pg_basebackup', ...primary, '-R', '-c', 'fast', '-D', 'standby')
    await start('standby')
    const fill = `CREATE TABLE wallets (id int PRIMARY KEY, cents int, note text);
      INSERT INTO wallets SELECT id, 0, repeat('x', 180) FROM generate_series(1, ${wallets}) id`
    run('psql', ...primary, '-c', fill, 'postgres')
    writeFileSync(join(folder, 'transfer.sql'), transferAmong(wallets))
    const load = ['-n', '-M', 'prepared', '-f', 'transfer.sql', '-c', `${callers}`, '-T', `${seconds}`]
    const rate = () => Number(/tps = ([\d.]+)/.exec(run('pgbench', ...primary, ...load, 'postgres'))[1])
    return Array.from({ length: rounds }, rate)
  } finally {
    for (const name of started) run('pg_ctl', 'stop', '-D', name, '-m', 'immediate')
    rmSync(folder, { recursive: true, force: true })
  }
}
