// The sections of figures, in the order in which they run. A section has:
//   page            the page with the block of its name
//   command         `skein ...` or `bench ...`, without spaces inside an argument
//   smoke?          flags that override those of the command, for a tiny run
//   runs?           how often to run the command
//   seconds         the duration of all runs on two cores
//   needs?          programs that must be on the PATH
//   output?         `lines` of JSON (the default), a JSON `file` or `text`
//   showsFailures?  exit code 1 is a result, which `format` must show or reject
//   format(outputs) -> {text, method?, headline?, files?}; `headline` is a phrase in the README

import { DILATED, load } from './load.mjs'
import { accuracy, detection, realAgents, simulator } from './membership.mjs'
import { gateway, rolling, service } from './messaging.mjs'
import { locks, saves } from './services.mjs'

export const SECTIONS = {
  detection,
  locks,
  saves,
  load,
  simulator,
  accuracy,
  service,
  gateway,
  rolling,
  'real-agents': realAgents,
  ...DILATED,
}

/** Formats a measurement as the arguments of `writeFigures`. */
export async function figuresOf(name, { command, version, machine, outputs }) {
  const { page, format } = SECTIONS[name]
  const { text, method, headline, files = [] } = await format(outputs)
  const typed = command.replace(/^skein/, 'npx skein').replace(/^bench/, 'npm run bench --')
  const cores = `${machine.cores} cores of ${machine.cpu.replaceAll(/\((R|TM)\)| Processor/g, '')}`
  const source = `\`${typed}\`, with skein ${version} and Node.js ${machine.node.slice(1)} on ${cores}.`
  return [
    { path: page, block: name, text: `\n\n${text}\n\n${method ? `${method} ${source}\n\n` : ''}` },
    ...(headline ? [{ path: 'README.md', block: `${name} headline`, text: headline }] : []),
    ...files,
  ]
}
