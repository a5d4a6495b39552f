#include <array>
#include <catch2/catch.hpp>
#include <cstring>
#include <filesystem>
#include <future>
#include <string>
#include <thread>

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/skip.hpp"
#include "tests/wire/gate/gate_fixture.hpp"
#include "tests/wire/gate/hostile_peer.hpp"
#include "tests/wire/gate/raw_peer.hpp"
#include "wire/gate/acceptor/descriptor_budget.hpp"
#include "wire/gate/access/greeting.hpp"
#include "wire/gate/access/local_peer.hpp"
#include "wire/gate/access/plain_access.hpp"

using namespace hive;
using namespace hive::gate;
using namespace hive::gate::test;
using namespace std::chrono_literals;

namespace {

const std::string good_token(64, 'a');

plain_access serving(uid_t user) {
  plain_access access;
  access.users.emplace(user, "somebody");
  access.token = good_token;
  access.token_path = "/data/token";
  return access;
}

plain_access serving_others() { return serving(::geteuid() + 1); }

bytes to_bytes(const std::string& text) { return {text.begin(), text.end()}; }

std::string text_of(const bytes& data) { return {data.begin(), data.end()}; }

/// A listener and both ends of a connection to it.
struct connected_pair {
  int listener = -1;
  int far_end = -1;
  int near_end = -1;

  /// `from`: the family of the far end's socket.
  connected_pair(sa_family_t family, sa_family_t from) {
    sockaddr_storage address{};
    socklen_t size = fill(address, family, 0);
    listener = ::socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    REQUIRE(::bind(listener, reinterpret_cast<sockaddr*>(&address), size) == 0);
    REQUIRE(::listen(listener, 1) == 0);
    REQUIRE(::getsockname(listener, reinterpret_cast<sockaddr*>(&address), &size) == 0);
    const auto port = reinterpret_cast<const sockaddr_in&>(address).sin_port;  // at the same place in both families
    far_end = ::socket(from, SOCK_STREAM | SOCK_CLOEXEC, 0);
    size = fill(address, from, port);
    if (from == AF_INET6 && family == AF_INET)
      ::inet_pton(AF_INET6, "::ffff:127.0.0.1", &reinterpret_cast<sockaddr_in6&>(address).sin6_addr);
    REQUIRE(::connect(far_end, reinterpret_cast<sockaddr*>(&address), size) == 0);
    near_end = ::accept4(listener, nullptr, nullptr, SOCK_CLOEXEC);
    REQUIRE(near_end >= 0);
  }
  ~connected_pair() {
    for (const int one : {listener, far_end, near_end}) {
      if (one >= 0) ::close(one);
    }
  }
  connected_pair(const connected_pair&) = delete;
  connected_pair& operator=(const connected_pair&) = delete;

  static socklen_t fill(sockaddr_storage& address, sa_family_t family, in_port_t port) {
    address = {};
    address.ss_family = family;
    if (family == AF_INET6) {
      auto& six = reinterpret_cast<sockaddr_in6&>(address);
      six.sin6_addr = in6addr_loopback;
      six.sin6_port = port;
      return sizeof six;
    }
    auto& four = reinterpret_cast<sockaddr_in&>(address);
    four.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    four.sin_port = port;
    return sizeof four;
  }
};

/// Takes one connection, reads what comes first and answers with `answer`.
struct one_answer {
  connected_pair pair{AF_INET, AF_INET};
  std::thread thread;

  explicit one_answer(const std::string& answer)
      : thread([this, answer] {
          std::array<char, 256> read{};
          [[maybe_unused]] const auto count = ::recv(pair.near_end, read.data(), read.size(), 0);
          [[maybe_unused]] const auto sent = ::send(pair.near_end, answer.data(), answer.size(), MSG_NOSIGNAL);
          ::shutdown(pair.near_end, SHUT_WR);
        }) {}
  ~one_answer() { thread.join(); }
  one_answer(const one_answer&) = delete;
  one_answer& operator=(const one_answer&) = delete;
};

}  // namespace

TEST_CASE("the kernel tells whose connection it is, whatever its family") {
  for (const auto& [family, from] :
       {std::pair{AF_INET, AF_INET}, std::pair{AF_INET6, AF_INET6}, std::pair{AF_INET, AF_INET6}}) {
    INFO(family << " " << from);
    const connected_pair pair(static_cast<sa_family_t>(family), static_cast<sa_family_t>(from));
    CHECK(owner_of_peer(pair.near_end) == ::geteuid());
    CHECK(owner_of_peer_in_proc(pair.near_end) == ::geteuid());
  }
}

TEST_CASE("an end that its process has closed is nobody's, not root's") {
  connected_pair pair(AF_INET, AF_INET);
  REQUIRE(::send(pair.far_end, "x", 1, 0) == 1);
  ::close(pair.far_end);
  pair.far_end = -1;
  CHECK(owner_of_peer(pair.near_end) == std::nullopt);
  CHECK(owner_of_peer_in_proc(pair.near_end) == std::nullopt);
}

TEST_CASE("the kernel tells another user from us") {
  if (::geteuid() != 0) {
    hive::test::report_skipped("needs root");
    return;
  }
  const connected_pair pair(AF_INET, AF_INET);
  std::array<int, 2> ends{};
  REQUIRE(::pipe(ends.data()) == 0);
  const pid_t child = ::fork();
  if (child == 0) {
    if (::setuid(4'321) != 0) ::_exit(1);
    sockaddr_storage address{};
    socklen_t size = sizeof address;
    ::getsockname(pair.listener, reinterpret_cast<sockaddr*>(&address), &size);
    const int socket = ::socket(AF_INET, SOCK_STREAM, 0);
    const bool is_connected = ::connect(socket, reinterpret_cast<const sockaddr*>(&address), size) == 0;
    char go_on = 0;
    ::close(ends[1]);
    [[maybe_unused]] const auto count = ::read(ends[0], &go_on, 1);
    ::_exit(is_connected ? 0 : 1);
  }
  const int accepted = ::accept4(pair.listener, nullptr, nullptr, SOCK_CLOEXEC);
  CHECK(owner_of_peer(accepted) == 4'321);
  CHECK(owner_of_peer_in_proc(accepted) == 4'321);
  for (const int one : {accepted, ends[0], ends[1]}) ::close(one);
  int status = -1;
  ::waitpid(child, &status, 0);
  CHECK(status == 0);
}

TEST_CASE("without TLS this user's bytes go through both ways, greeted or not") {
  test_gate gate(serving(::geteuid()));
  for (const bool is_greeted : {true, false}) {
    raw_peer peer(gate.gate->port());
    if (is_greeted) {
      REQUIRE(peer.send(to_bytes(write_greeting({}))));
      REQUIRE(text_of(peer.receive(write_welcome().size())) == write_welcome());
    }
    REQUIRE(peer.send(handshake(gate.node.peer)));
    const int basp = gate.next_joined();
    REQUIRE(basp >= 0);
    CHECK(read_plain(basp, 64) == handshake(gate.node.peer));
    const bytes frames = request("hive.v1.PingRequest", std::string(3'000, 'x')) + heartbeat();
    REQUIRE(peer.send(frames));
    CHECK(read_plain(basp, frames.size()) == frames);
    const bytes answer = request("hive.v1.PingResponse", std::string(100'000, 'y'));
    std::thread writer([&] { write_plain(basp, answer); });
    CHECK(peer.receive(answer.size()) == answer);
    writer.join();
    ::close(basp);
    CHECK(peer.is_ended());
  }
  CHECK(gate.observer.joined_ever() == 2);
  CHECK(gate.observer.wait_connections(0, 0));
}

TEST_CASE("a greeting may come byte by byte, with the first frame behind it") {
  test_gate gate(serving(::geteuid()));
  raw_peer peer(gate.gate->port());
  for (const auto byte : to_bytes(write_greeting(good_token)) + handshake(gate.node.peer)) REQUIRE(peer.send({byte}));
  REQUIRE(text_of(peer.receive(write_welcome().size())) == write_welcome());
  const int basp = gate.next_joined();
  CHECK(read_plain(basp, 64) == handshake(gate.node.peer));
  ::close(basp);
}

TEST_CASE("another user is refused in words that say how, and BASP never hears of it") {
  test_gate gate(serving_others());
  const std::string own = std::to_string(::geteuid());
  raw_peer peer(gate.gate->port());
  REQUIRE(peer.send(to_bytes(write_greeting({})) + handshake(gate.node.peer)));
  const std::string answer = text_of(peer.receive(greeting_bytes_max));
  for (const std::string& part :
       {std::string("hive refused 9 "), std::string("somebody, not you (" + own + ")"), std::string("plain.users"),
        std::string("/data/token"), std::string("HIVE_CLIENT_TOKEN_FILE"), std::string("--trust-loopback")}) {
    INFO(answer);
    CHECK(answer.find(part) != std::string::npos);
  }
  CHECK(gate.observer.wait_refused(refusal::wrong_user));
  CHECK(wait_logged("reason=wrong_user", "uid " + own));
  raw_peer silent(gate.gate->port());
  REQUIRE(silent.send(handshake(gate.node.peer)));
  CHECK(silent.is_ended());
  raw_peer guesser(gate.gate->port());
  REQUIRE(guesser.send(to_bytes(write_greeting(std::string(64, 'b')))));
  CHECK(text_of(guesser.receive(greeting_bytes_max)).find("the wrong token") != std::string::npos);
  CHECK(gate.observer.wait_refused(refusal::wrong_user, 3));
  CHECK(gate.observer.joined_ever() == 0);
}

TEST_CASE("who shows the token is served, and on a node that trusts its machine everybody") {
  auto access = serving_others();
  std::string token = good_token;
  SECTION("the token") {}
  SECTION("trust") {
    access.trusts_loopback = true;
    token.clear();
  }
  test_gate gate(access);
  raw_peer peer(gate.gate->port());
  REQUIRE(peer.send(to_bytes(write_greeting(token))));
  CHECK(text_of(peer.receive(write_welcome().size())) == write_welcome());
  REQUIRE(peer.send(handshake(gate.node.peer)));
  const int basp = gate.next_joined();
  CHECK(basp >= 0);
  ::close(basp);
}

TEST_CASE("the frame check stands before plain connections too") {
  test_gate gate(serving(::geteuid()));
  for (const bytes& bad : {bytes(32, 0), frame(basp::operation::direct_message, 0, some_request, 0, 1, {}),
                           handshake(gate.node.peer) + frame(basp::operation::routed_message, 0, 0, 0, 0, {}),
                           to_bytes("hive 2 \r\n\r\n"), to_bytes(std::string(greeting_bytes_max, 'h'))}) {
    raw_peer peer(gate.gate->port());
    peer.send(bad);
    CHECK(peer.is_ended());
  }
  raw_peer http(gate.gate->port());
  REQUIRE(http.send(to_bytes("GET / HTTP/1.1\r\n\r\n")));
  const std::string answer = text_of(http.receive(greeting_bytes_max));
  CHECK(answer.starts_with("HTTP/1.1 503 "));
  CHECK(answer.ends_with("use the node's HTTP port (the setting http.listen)\"}"));
  CHECK(gate.observer.wait_refused(refusal::bad_frame, 6));
  raw_peer peer(gate.gate->port());
  REQUIRE(peer.send({0x16, 3, 1}));
  CHECK(text_of(peer.receive(greeting_bytes_max)).find("does not use TLS") != std::string::npos);
  CHECK(gate.observer.wait_refused(refusal::handshake_failed));
}

TEST_CASE("a plain connection has deadlines as one with TLS") {
  acceptor_limits limits;
  limits.handshake = 2s;
  test_gate gate(serving(::geteuid()), limits);
  raw_peer silent(gate.gate->port());
  raw_peer slow(gate.gate->port());
  REQUIRE(slow.send(to_bytes("hive")));
  CHECK(silent.is_ended());
  CHECK(slow.is_ended());
  raw_peer greeted_only(gate.gate->port());
  REQUIRE(greeted_only.send(to_bytes(write_greeting({}))));
  CHECK(greeted_only.receive(100).size() == write_welcome().size());
  CHECK(gate.observer.wait_refused(refusal::handshake_timeout, 3));
}

TEST_CASE("beyond the cap plain connections are refused in words") {
  acceptor_limits limits;
  limits.connections_max = 1;
  test_gate gate(serving(::geteuid()), limits);
  raw_peer first(gate.gate->port());
  REQUIRE(first.send(handshake(gate.node.peer)));
  const int basp = gate.next_joined();
  raw_peer second(gate.gate->port());
  second.send(handshake(node_id_of(3)));
  CHECK(second.is_ended());
  raw_peer third(gate.gate->port());
  REQUIRE(third.send(to_bytes(write_greeting({}))));
  CHECK(text_of(third.receive(greeting_bytes_max)).find("node.connections_max") != std::string::npos);
  CHECK(gate.observer.wait_refused(refusal::too_many_connections, 2));
  ::close(basp);
}

TEST_CASE("a program finds out what else listens at a port") {
  const auto told = [](const std::string& answer) {
    one_answer other(answer);
    const auto greeted = greet_node(other.pair.far_end, {}, 20s);
    return greeted ? error{errc::none, {}, {}} : greeted.failure();
  };
  CHECK(told(write_welcome()).code == errc::none);
  const auto http = told("HTTP/1.1 400 Bad Request\r\nServer: x\r\n\r\n");
  CHECK(http.code == errc::failed_precondition);
  CHECK(http.message.find("is an HTTP port") != std::string::npos);
  CHECK(http.message.find("node.metrics_listen") != std::string::npos);
  CHECK(told("\x15\x03\x01").message.find("client.tls_certificate") != std::string::npos);
  CHECK(told("SSH-2.0-Open\x1bSSH\r\n").message.find("\"SSH-2.0-Open?SSH\"") != std::string::npos);
  CHECK(told(std::string(32, '\0')).message.find("not a hive node") != std::string::npos);
  CHECK(told(std::string(5'000, 'h')).code == errc::failed_precondition);
  CHECK(told("hive what\r\n\r\n").code == errc::failed_precondition);
  CHECK(told("").code == errc::unavailable);
  const auto refused = told(write_refusal({errc::permission_denied, "not\r\n\r\nyou", {}}));
  CHECK(refused.code == errc::permission_denied);
  CHECK(refused.message == "not \n \nyou");

  const connected_pair silent(AF_INET, AF_INET);
  const auto waited = greet_node(silent.far_end, {}, 50ms);
  REQUIRE_FALSE(waited);
  CHECK(waited.failure().code == errc::unavailable);
}

TEST_CASE("the token file is made once, for its owner alone, and can be handed over") {
  const temporary_folder folder;
  const auto first = make_plain_access({"root", "4321"}, false, folder.path().string());
  REQUIRE(first);
  CHECK(first->users.contains(0));
  CHECK(first->users.contains(4'321));
  CHECK(first->users.contains(::geteuid()));
  const auto path = folder.path() / "token";
  CHECK(std::filesystem::status(path).permissions() ==
        (std::filesystem::perms::owner_read | std::filesystem::perms::owner_write));
  CHECK(first->token.size() == 64);
  CHECK(make_plain_access({}, false, folder.path().string())->token == first->token);
  CHECK(*read_token_file(path.string()) == first->token);

  REQUIRE(::chmod(path.c_str(), 0660) == 0);  // as Kubernetes leaves it with an fsGroup
  CHECK(make_plain_access({}, false, folder.path().string()).value().token == first->token);
  CHECK(std::filesystem::status(path).permissions() ==
        (std::filesystem::perms::owner_read | std::filesystem::perms::owner_write));

  REQUIRE(::chmod(path.c_str(), 0644) == 0);
  const auto open_to_others = make_plain_access({}, false, folder.path().string());
  REQUIRE_FALSE(open_to_others);
  CHECK(open_to_others.failure().message.find("chmod 600") != std::string::npos);
  write_file(path, "");
  REQUIRE(::chmod(path.c_str(), 0600) == 0);
  CHECK_FALSE(make_plain_access({}, false, folder.path().string()));
  CHECK_FALSE(read_token_file(path.string()));
  CHECK(read_token_file((folder.path() / "none").string()).failure().code == errc::not_found);

  const auto unknown = make_plain_access({"no-such-user-here"}, false, folder.path().string());
  REQUIRE_FALSE(unknown);
  CHECK(unknown.failure().field == "plain.users");
}

TEST_CASE("connections leave the node the descriptors that it needs itself") {
  acceptor_limits limits;
  fit_limits(limits, descriptors_for(limits.connections_max));
  CHECK(limits.connections_max == acceptor_limits{}.connections_max);
  for (const std::uint64_t descriptors : {64U, 1'024U, 4'096U, 1'000'000U}) {
    limits = {};
    fit_limits(limits, descriptors);
    INFO(descriptors);
    CHECK(limits.connections_max >= 1);
    CHECK(limits.pending_max >= 1);
    const auto taken = limits.connections_max + limits.pending_max;
    CHECK(taken + std::min<std::uint64_t>(descriptors / 2, own_descriptors) <= descriptors);
  }
}
