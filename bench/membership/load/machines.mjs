// Emulates machines as network namespaces, each with its own monotonic clock and an outgoing delay.
import { once } from 'node:events'
import { HostNetwork } from '../../../dist/lab/live/host-network.js'
import { buildDelayLine } from '../../lib/build-cpp.mjs'
import { launch } from '../../lib/launch.mjs'

/** The offset of a machine's clock from that of machine 0. */
export const aheadSeconds = (machine) => 1000 * machine

/** The namespaces and their processes end with this process. */
export async function openMachines(count, delayMs) {
  const delayLine = buildDelayLine()
  const network = await HostNetwork.open(count)
  const all = Array.from({ length: count }, (_, machine) => machine)
  const on = (machine, words, options) => launch(network.command(machine, words), options)
  for (const machine of all) {
    const line = on(machine, [delayLine, `${Math.round(1000 * delayMs)}`], {
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    const [said] = await Promise.race([once(line.stdout, 'data'), once(line, 'exit')])
    if (!Buffer.isBuffer(said)) throw new Error('Cannot delay packets: this needs /dev/net/tun')
    const routes = all
      .filter((other) => other !== machine)
      .map((other) => `ip route add ${network.address(other)} dev slow src ${network.address(machine)}`)
    // Routing is asymmetric, so the reverse-path filter must be loose.
    const loose = 'echo 2 >/proc/sys/net/ipv4/conf/all/rp_filter'
    const script = [loose, 'ip link set slow txqueuelen 10000 up', ...routes].join(' && ')
    const [code] = await once(on(machine, ['sh', '-c', script], { stdio: 'inherit' }), 'exit')
    if (code !== 0) throw new Error('the routes of a machine could not be set')
  }
  return {
    address: (machine) => network.address(machine),
    run: (machine, words, options) => {
      const clock = ['unshare', '--time', `--monotonic=${aheadSeconds(machine)}`, '--fork', '--kill-child']
      return on(machine, ['setpriv', '--pdeathsig', 'KILL', ...clock, ...words], options)
    },
  }
}
