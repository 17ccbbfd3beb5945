# Delays packets to the given networks: `python3 delay.py MS NETWORK...`. Exits when stdin closes.
# Many kernels lack netem, and Node.js cannot open a TUN device.
import collections, fcntl, os, select, socket, struct, subprocess, sys, time

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000
delay = float(sys.argv[1]) / 1000
tun = os.open('/dev/net/tun', os.O_RDWR)
fcntl.ioctl(tun, TUNSETIFF, struct.pack('16sH', b'far', IFF_TUN | IFF_NO_PI))


def ip(words):
    subprocess.run(['ip', *words.split()], check=True)


# Packets that were already delayed are marked, and take the normal route.
ip('link set far txqueuelen 10000 up')
for network in sys.argv[2:]:
    ip(f'route add {network} dev far table 100')
ip('rule add iif lo fwmark 0/1 lookup 100')
out = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_RAW)
out.setsockopt(socket.SOL_SOCKET, socket.SO_MARK, 1)
print('ready', flush=True)

waiting = collections.deque()
while True:
    timeout = max(0, waiting[0][0] - time.monotonic()) if waiting else None
    readable, _, _ = select.select([tun, 0], [], [], timeout)
    if 0 in readable:
        break
    if readable:
        packet = os.read(tun, 65536)
        if packet[0] >> 4 == 4:
            waiting.append((time.monotonic() + delay, packet))
    while waiting and waiting[0][0] <= time.monotonic():
        packet = waiting.popleft()[1]
        out.sendto(packet, (socket.inet_ntoa(packet[16:20]), 0))
