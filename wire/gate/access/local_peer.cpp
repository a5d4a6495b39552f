#include "wire/gate/access/local_peer.hpp"

#include <array>
#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <fstream>
#include <sstream>
#include <string>

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/file_io.hpp"

namespace hive::gate {
namespace {

struct endpoint {
  std::array<std::uint32_t, 4> address{};  // in network order; of IPv4 the first word only
  std::uint16_t port = 0;                  // in network order
};

struct connection {
  sa_family_t family = AF_UNSPEC;
  endpoint ours;
  endpoint theirs;
};

endpoint endpoint_of(const sockaddr_storage& from) {
  endpoint made;
  if (from.ss_family == AF_INET6) {
    const auto& six = reinterpret_cast<const sockaddr_in6&>(from);
    std::memcpy(made.address.data(), &six.sin6_addr, sizeof six.sin6_addr);
    made.port = six.sin6_port;
  } else {
    const auto& four = reinterpret_cast<const sockaddr_in&>(from);
    made.address[0] = four.sin_addr.s_addr;
    made.port = four.sin_port;
  }
  return made;
}

std::optional<connection> connection_of(int socket) {
  sockaddr_storage ours{};
  sockaddr_storage theirs{};
  socklen_t ours_size = sizeof ours;
  socklen_t theirs_size = sizeof theirs;
  if (::getsockname(socket, reinterpret_cast<sockaddr*>(&ours), &ours_size) != 0) return {};
  if (::getpeername(socket, reinterpret_cast<sockaddr*>(&theirs), &theirs_size) != 0) return {};
  if (ours.ss_family != AF_INET && ours.ss_family != AF_INET6) return {};
  return connection{ours.ss_family, endpoint_of(ours), endpoint_of(theirs)};
}

enum class told : std::uint8_t { owner, nothing, not_possible };

/// Asks for exactly the peer's end: from its side, its address is the source.
told ask_sock_diag(const connection& of, uid_t& owner) {
  const unique_fd diag(::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_SOCK_DIAG));
  if (!diag.is_open()) return told::not_possible;
  struct {
    nlmsghdr head{};
    inet_diag_req_v2 body{};
  } request;
  request.head.nlmsg_len = sizeof request;
  request.head.nlmsg_type = SOCK_DIAG_BY_FAMILY;
  request.head.nlmsg_flags = NLM_F_REQUEST;
  request.body.sdiag_family = static_cast<std::uint8_t>(of.family);
  request.body.sdiag_protocol = IPPROTO_TCP;
  request.body.idiag_states = ~0U;
  request.body.id.idiag_sport = of.theirs.port;
  request.body.id.idiag_dport = of.ours.port;
  std::memcpy(request.body.id.idiag_src, of.theirs.address.data(), sizeof request.body.id.idiag_src);
  std::memcpy(request.body.id.idiag_dst, of.ours.address.data(), sizeof request.body.id.idiag_dst);
  request.body.id.idiag_cookie[0] = INET_DIAG_NOCOOKIE;
  request.body.id.idiag_cookie[1] = INET_DIAG_NOCOOKIE;
  sockaddr_nl kernel{};
  kernel.nl_family = AF_NETLINK;
  if (::sendto(diag.get(), &request, sizeof request, 0, reinterpret_cast<const sockaddr*>(&kernel), sizeof kernel) < 0)
    return told::not_possible;
  // The kernel answers within the call.
  alignas(nlmsghdr) std::array<char, 4'096> answer{};
  const ssize_t count = ::recv(diag.get(), answer.data(), answer.size(), MSG_DONTWAIT);
  nlmsghdr head{};
  if (count < static_cast<ssize_t>(sizeof head)) return told::not_possible;
  std::memcpy(&head, answer.data(), sizeof head);
  if (head.nlmsg_type == NLMSG_ERROR) {
    nlmsgerr failure{};
    if (count < static_cast<ssize_t>(NLMSG_LENGTH(sizeof failure))) return told::not_possible;
    std::memcpy(&failure, answer.data() + NLMSG_HDRLEN, sizeof failure);
    return failure.error == -ENOENT ? told::nothing : told::not_possible;
  }
  inet_diag_msg found{};
  if (head.nlmsg_type != SOCK_DIAG_BY_FAMILY || count < static_cast<ssize_t>(NLMSG_LENGTH(sizeof found)))
    return told::not_possible;
  std::memcpy(&found, answer.data() + NLMSG_HDRLEN, sizeof found);
  // Without such a connection the kernel finds who listens at the peer's port, which a peer elsewhere may choose.
  if (found.id.idiag_dport != of.ours.port) return told::nothing;
  if (found.idiag_inode == 0) return told::nothing;  // nobody holds it any more
  owner = found.idiag_uid;
  return told::owner;
}

/// As /proc/net/tcp writes it: each word of the address as a number of this machine, the port as a number.
std::string proc_text(const endpoint& one, int words) {
  std::array<char, 48> text{};
  std::size_t at = 0;
  for (int word = 0; word < words; ++word)
    at += static_cast<std::size_t>(
        std::snprintf(text.data() + at, text.size() - at, "%08X", one.address[static_cast<std::size_t>(word)]));
  std::snprintf(text.data() + at, text.size() - at, ":%04X", ntohs(one.port));
  return text.data();
}

std::optional<uid_t> read_proc(const std::string& path, const std::string& from, const std::string& to) {
  std::ifstream table(path);
  for (std::string line; std::getline(table, line);) {
    if (line.find(from) == std::string::npos) continue;
    // sl local remote state queues timer retransmits uid timeout inode
    std::istringstream fields(line);
    std::string slot, local, remote, state, queues, timer, retransmits, timeout;
    uid_t owner = 0;
    std::uint64_t inode = 0;
    fields >> slot >> local >> remote >> state >> queues >> timer >> retransmits >> owner >> timeout >> inode;
    if (!fields || local != from || remote != to) continue;
    if (inode == 0) return {};  // nobody holds it any more
    return owner;
  }
  return {};
}

std::optional<uid_t> look_into_proc(const connection& of) {
  if (of.family == AF_INET6) return read_proc("/proc/self/net/tcp6", proc_text(of.theirs, 4), proc_text(of.ours, 4));
  if (const auto found = read_proc("/proc/self/net/tcp", proc_text(of.theirs, 1), proc_text(of.ours, 1))) return found;
  // A socket of IPv6 that speaks IPv4.
  const auto mapped = [](const endpoint& one) { return endpoint{{0, 0, htonl(0xFFFF), one.address[0]}, one.port}; };
  return read_proc("/proc/self/net/tcp6", proc_text(mapped(of.theirs), 4), proc_text(mapped(of.ours), 4));
}

}  // namespace

std::optional<uid_t> owner_of_peer(int socket) {
  const auto of = connection_of(socket);
  if (!of) return {};
  uid_t owner = 0;
  switch (ask_sock_diag(*of, owner)) {
    case told::owner:
      return owner;
    case told::nothing:
      return {};
    case told::not_possible:
      break;
  }
  return look_into_proc(*of);
}

std::optional<uid_t> owner_of_peer_in_proc(int socket) {
  const auto of = connection_of(socket);
  return of ? look_into_proc(*of) : std::nullopt;
}

}  // namespace hive::gate
