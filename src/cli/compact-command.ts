/** `skein compact`: prepares the `dataDir` of a stopped node for an earlier release. */
import { Command } from 'commander'
import { isSkeinError } from '../errors.js'
import { compactDataDir } from '../services/snapshots/changes/compact-data-dir.js'
import { EXIT, exitHelp } from './exit.js'
import { printFailure } from './failure.js'
import { linePrinter } from './line-printer.js'

export function compactCommand(): Command {
  const exits = exitHelp({
    done: 'earlier releases can open the folder',
    failed: 'the folder is in use, is not a dataDir, or cannot be written',
  })
  return new Command('compact')
    .description('prepare the dataDir of a stopped node for a release before 0.4.0')
    .argument('<dataDir>', 'the folder, whose saved changes become full snapshots')
    .option('--json', 'print one JSON object per line', false)
    .addHelpText('after', exits)
    .action(async (dataDir: string, { json }: { readonly json: boolean }) => {
      const print = linePrinter()
      const report = (line: object, text: string) => print(json ? JSON.stringify(line) : text)
      try {
        await compactDataDir(dataDir, (one) =>
          report({ type: 'storageFault', ...one }, `${one.path}: ${one.fault}`),
        )
        report({ type: 'compacted', dataDir }, `Compacted ${dataDir}. Earlier releases can open it.`)
      } catch (error) {
        if (!isSkeinError(error)) throw error
        printFailure({ code: error.code, message: error.message })
        process.exitCode = EXIT.failed
      }
    })
}
