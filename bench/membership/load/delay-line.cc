// Delays a network namespace's outgoing packets on kernels without netem: delay-line MICROSECONDS. Packets
// routed to the device `slow` leave through `eth0` in order, up to 1 ms after they are due. Exits when stdin
// closes.
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <netinet/ip.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <deque>
#include <vector>

namespace {

using Clock = std::chrono::steady_clock;

// Queue limit. Further packets are dropped.
constexpr size_t kHeldMax = 100'000;
// Maximum number of packets to read before forwarding those that are due.
constexpr int kBatch = 1024;
// Polling interval while packets are queued. Waking for every packet costs too much CPU time.
constexpr std::chrono::microseconds kTick(1000);
constexpr int kSendBufferBytes = 16 << 20;

struct Packet {
  Clock::time_point due;
  std::vector<char> bytes;
};

int Checked(int result, const char* what) {
  if (result >= 0) return result;
  std::perror(what);
  std::exit(1);
}

int OpenDevice() {
  const int device = Checked(open("/dev/net/tun", O_RDWR | O_NONBLOCK), "/dev/net/tun");
  ifreq request{};
  request.ifr_flags = IFF_TUN | IFF_NO_PI;
  std::strcpy(request.ifr_name, "slow");
  Checked(ioctl(device, TUNSETIFF, &request), "a device");
  return device;
}

int OpenExit() {
  const int exit = Checked(socket(AF_INET, SOCK_RAW, IPPROTO_RAW), "a raw socket");
  Checked(setsockopt(exit, SOL_SOCKET, SO_BINDTODEVICE, "eth0", sizeof "eth0"), "eth0");
  setsockopt(exit, SOL_SOCKET, SO_SNDBUF, &kSendBufferBytes, sizeof kSendBufferBytes);
  return exit;
}

void PassOn(int exit, const Packet& packet) {
  iphdr header{};
  std::memcpy(&header, packet.bytes.data(), sizeof header);
  if (header.version != 4) return;
  sockaddr_in to{};
  to.sin_family = AF_INET;
  to.sin_addr.s_addr = header.daddr;
  sendto(exit, packet.bytes.data(), packet.bytes.size(), 0, reinterpret_cast<sockaddr*>(&to), sizeof to);
}

}  // namespace

int main(int count, char** words) {
  if (count != 2) return 2;
  const std::chrono::microseconds delay(std::atol(words[1]));
  const int device = OpenDevice();
  const int exit = OpenExit();
  // Raise the priority, if permitted, so that busy nodes do not add to the delay.
  setpriority(PRIO_PROCESS, 0, -10);
  std::puts("ready");
  std::fflush(stdout);
  std::deque<Packet> held;
  pollfd watched[] = {{device, POLLIN, 0}, {STDIN_FILENO, POLLIN, 0}};
  static char room[65536];
  while (watched[1].revents == 0) {
    const size_t before = held.size();
    for (int i = 0; i < kBatch; i++) {
      const ssize_t size = read(device, room, sizeof room);
      if (size < static_cast<ssize_t>(sizeof(iphdr))) break;
      if (held.size() < kHeldMax) held.push_back({{}, {room, room + size}});
    }
    const auto due = Clock::now() + delay;
    for (size_t i = before; i < held.size(); i++) held[i].due = due;
    for (; !held.empty() && held.front().due <= Clock::now(); held.pop_front()) PassOn(exit, held.front());
    const auto left = held.empty() ? Clock::duration{} : std::max(held.front().due - Clock::now(), Clock::duration{});
    const timespec wait{0, std::chrono::nanoseconds(std::min<Clock::duration>(left, kTick)).count()};
    watched[0].events = held.empty() ? POLLIN : 0;
    ppoll(watched, 2, held.empty() ? nullptr : &wait, nullptr);
  }
}
