// A node without TLS: what strangers on its machine can do to it, and who is served.
#include <catch2/catch.hpp>
#include <cstdio>
#include <deque>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iterator>
#include <sstream>
#include <string>
#include <vector>

#include <netinet/in.h>
#include <poll.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/file_limit.hpp"
#include "tests/integration/support/node_fixture.hpp"
#include "tests/skip.hpp"
#include "tests/wire/gate/hostile_peer.hpp"
#include "tests/wire/gate/raw_peer.hpp"
#include "wire/gate/access/greeting.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;
using gate::test::raw_peer;
using gate::test::operator+;

namespace {

constexpr unsigned stranger = 4'321;
constexpr std::uint64_t small_limit = 1'024;

std::uint16_t port_of(const node& server) { return config::parse_endpoint(server.endpoint(), "endpoint")->port; }

std::size_t count_of(const std::string& text, const std::string& part) {
  std::size_t count = 0;
  for (auto at = text.find(part); at != std::string::npos; at = text.find(part, at + part.size())) ++count;
  return count;
}

double cpu_seconds(pid_t pid) {
  std::ifstream file("/proc/" + std::to_string(pid) + "/stat");
  const std::string text{std::istreambuf_iterator<char>(file), {}};
  std::istringstream fields(text.substr(text.rfind(')') + 2));
  std::string skipped;
  for (int field = 3; field < 14; ++field) fields >> skipped;
  double user = 0;
  double system = 0;
  fields >> user >> system;
  return (user + system) / static_cast<double>(::sysconf(_SC_CLK_TCK));
}

/// What the node takes of one processor while nothing is asked of it.
double idle_share(node& server, std::chrono::seconds time, const std::function<void(std::chrono::milliseconds)>& pass) {
  const pid_t pid = server.hived().pid();
  const double before = cpu_seconds(pid);
  pass(time);
  return (cpu_seconds(pid) - before) / static_cast<double>(time.count());
}

std::size_t descriptors_of(pid_t pid) {
  const std::filesystem::directory_iterator open("/proc/" + std::to_string(pid) + "/fd");
  return static_cast<std::size_t>(std::distance(begin(open), end(open)));
}

/// Connections that say nothing, and come again as soon as they are closed.
class silent_crowd {
 public:
  silent_crowd(std::uint16_t port, std::size_t count) : port_(port), sockets_(count, pollfd{-1, POLLIN, 0}) {
    for (auto& one : sockets_) open(one);
  }
  ~silent_crowd() {
    for (const auto& one : sockets_) ::close(one.fd);
  }
  silent_crowd(const silent_crowd&) = delete;
  silent_crowd& operator=(const silent_crowd&) = delete;

  void stay(std::chrono::milliseconds time) {
    const auto deadline = std::chrono::steady_clock::now() + time;
    while (std::chrono::steady_clock::now() < deadline) {
      ::poll(sockets_.data(), sockets_.size(), 100);
      for (auto& one : sockets_) {
        if (one.revents == 0) continue;
        ::close(one.fd);
        open(one);
      }
    }
  }

 private:
  void open(pollfd& one) const {
    one = {::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), POLLIN, 0};
    REQUIRE(one.fd >= 0);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port_);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    static_cast<void>(::connect(one.fd, reinterpret_cast<const sockaddr*>(&address), sizeof address));
  }

  std::uint16_t port_;
  std::vector<pollfd> sockets_;
};

/// Runs one of our programs as somebody else.
finished run_as_stranger(const node& server, std::vector<std::string> arguments, std::vector<std::string> more = {}) {
  arguments.front() = program(arguments.front());
  const std::string id = std::to_string(stranger);
  arguments.insert(arguments.begin(), {"setpriv", "--reuid", id, "--regid", id, "--clear-groups"});
  auto environment = server.environment();
  environment.insert(environment.end(), more.begin(), more.end());
  return run(std::move(arguments), environment);
}

bool is_root() {
  if (::geteuid() == 0) return true;
  report_skipped("needs root");
  return false;
}

/// The token as the node's owner would hand it over. Not in the node's folder, which is its owner's alone.
class handed_token {
 public:
  explicit handed_token(const node& server) {
    std::filesystem::copy_file(server.data_folder() / "token", path_);
    REQUIRE(::chown(path_.c_str(), stranger, stranger) == 0);
  }
  ~handed_token() { std::filesystem::remove(path_); }
  handed_token(const handed_token&) = delete;
  handed_token& operator=(const handed_token&) = delete;

  [[nodiscard]] std::string setting() const { return "HIVE_CLIENT_TOKEN_FILE=" + path_.string(); }

 private:
  std::filesystem::path path_ = std::filesystem::temp_directory_path() / ("hive-token-" + std::to_string(::getpid()));
};

}  // namespace

TEST_CASE("no packet to the port of a node without TLS ends it") {
  node server;
  const auto port = port_of(server);
  // A handshake without the name of a process: CAF's reader takes what it does not have for granted.
  const auto deadly = gate::test::frame(gate::basp::operation::client_handshake, 0, 0, 0, 0, {});
  REQUIRE(deadly.size() == 32);
  const auto empty = gate::test::frame(gate::basp::operation::direct_message, 0, gate::test::some_request, 0, 1, {});
  for (const auto& packet : {deadly, empty, gate::test::handshake(gate::test::node_id_of(9)) + empty}) {
    raw_peer peer(port);
    REQUIRE(peer.send(packet));
    CHECK(peer.is_ended());
    CHECK(server.hived().is_running());
  }
  REQUIRE(server.ctl({"status"}).status == 0);

  gate::test::hostile_peer hostile(20'260'701);
  const std::string greeting = gate::write_greeting({});
  for (int round = 0; round < 1'500; ++round) {
    raw_peer peer(port);
    if (round % 2 == 0) peer.send({greeting.begin(), greeting.end()});
    peer.send(hostile.input());
  }
  CHECK(server.hived().is_running());
  const auto after = server.ctl({"status"});
  INFO(after.output);
  CHECK(after.status == 0);
  CHECK(server.stop() == 0);
}

TEST_CASE("2,000 connections that say nothing leave a node with 1,024 descriptors at work") {
  rlimit own{};
  REQUIRE(::getrlimit(RLIMIT_NOFILE, &own) == 0);
  own.rlim_cur = own.rlim_max;
  REQUIRE(::setrlimit(RLIMIT_NOFILE, &own) == 0);
  if (file_limit() < 2'200) {
    report_skipped("too few file descriptors are allowed here");
    return;
  }
  const auto limit = std::to_string(small_limit);
  node server({}, {}, {"prlimit", "--nofile=" + limit + ":" + limit});
  CHECK(server.hived().output().find("raise the limit to") != std::string::npos);
  silent_crowd crowd(port_of(server), 2'000);
  const double share = idle_share(server, 10s, [&](std::chrono::milliseconds time) { crowd.stay(time); });
  std::printf("2,000 silent connections: %.1f %% of a processor, %zu descriptors\n", 100 * share,
              descriptors_of(server.hived().pid()));
  CHECK(share < 0.2);
  // What the node needs itself is left.
  CHECK(descriptors_of(server.hived().pid()) < small_limit - 300);
  const auto created = server.ctl({"task", "create", "--type", "noop"});
  INFO(created.output);
  CHECK(created.status == 0);
  CHECK(server.ctl({"backup", (server.folder() / "copy").string()}).status == 0);
  CHECK(server.hived().output().find("cannot accept") == std::string::npos);
}

TEST_CASE("a node without descriptors waits for them, says so once, and goes on") {
  node server;
  const pid_t pid = server.hived().pid();
  rlimit before{};
  REQUIRE(::prlimit(pid, RLIMIT_NOFILE, nullptr, &before) == 0);
  const rlimit soft_only{descriptors_of(pid), before.rlim_max};
  REQUIRE(::prlimit(pid, RLIMIT_NOFILE, &soft_only, nullptr) == 0);
  // More than the node may have closed since its descriptors were counted.
  std::deque<raw_peer> waiting;
  for (int i = 0; i < 16; ++i) waiting.emplace_back(port_of(server)).send({'h'});
  REQUIRE(eventually([&] { return server.hived().output().find("cannot accept") != std::string::npos; }));
  const double share = idle_share(
      server, 3s, [](std::chrono::milliseconds time) { ::poll(nullptr, 0, static_cast<int>(time.count())); });
  CHECK(share < 0.2);
  CHECK(count_of(server.hived().output(), "cannot accept") == 1);
  REQUIRE(::prlimit(pid, RLIMIT_NOFILE, &before, nullptr) == 0);
  const auto after = server.ctl({"status"});
  INFO(after.output);
  CHECK(after.status == 0);
}

TEST_CASE("another user is refused, and told what to do") {
  if (!is_root()) return;
  node server;
  CHECK(server.ctl({"status"}).status == 0);
  const auto refused = run_as_stranger(server, {"hivectl", "task", "create", "--", "id"});
  INFO(refused.output);
  CHECK(refused.status == exit_status(errc::permission_denied));
  for (const std::string part : {"not you (4321)", "plain.users", "HIVE_CLIENT_TOKEN_FILE", "--trust-loopback"})
    CHECK(refused.output.find(part) != std::string::npos);
  CHECK(refused.output.find("certificate") == std::string::npos);
  const temporary_folder own;  // not everybody may write to /tmp everywhere
  REQUIRE(::chown(own.path().c_str(), stranger, stranger) == 0);
  const auto worker = run_as_stranger(server, {"hive-worker", "--name", "w", "--slots", "1"},
                                      {"HOME=" + own.path().string(), "TMPDIR=" + own.path().string()});
  INFO(worker.output);
  CHECK(worker.status == exit_status(errc::permission_denied));
  CHECK(worker.output.find("plain.users") != std::string::npos);
  CHECK(server.hived().output().find("reason=wrong_user") != std::string::npos);
}

TEST_CASE("another user is served by leave, by the token, or by trust") {
  if (!is_root()) return;
  SECTION("hived --set plain.users") {
    const node server({"--set", "plain.users=" + std::to_string(stranger)});
    CHECK(run_as_stranger(server, {"hivectl", "status"}).status == 0);
  }
  SECTION("the token") {
    node server;
    const handed_token token(server);
    CHECK(run_as_stranger(server, {"hivectl", "status"}, {token.setting()}).status == 0);
    CHECK(server.stop() == 0);
    server.start();
    CHECK(run_as_stranger(server, {"hivectl", "status"}, {token.setting()}).status == 0);
    // A new one makes the old one worthless.
    CHECK(server.stop() == 0);
    std::filesystem::remove(server.data_folder() / "token");
    server.start();
    const auto late = run_as_stranger(server, {"hivectl", "status"}, {token.setting()});
    INFO(late.output);
    CHECK(late.status == exit_status(errc::permission_denied));
    CHECK(late.output.find("the wrong token") != std::string::npos);
  }
  SECTION("hived --trust-loopback") {
    const node server({"--trust-loopback"});
    CHECK(run_as_stranger(server, {"hivectl", "status"}).status == 0);
  }
}

TEST_CASE("a node does not start with a user that does not exist, or with a token that others may read") {
  node server;
  CHECK(server.stop() == 0);
  const auto start = [&](std::vector<std::string> more) {
    std::vector<std::string> arguments{program("hived"),
                                       "--data-dir",
                                       server.data_folder().string(),
                                       "--listen",
                                       "127.0.0.1:0",
                                       "--metrics-listen",
                                       ""};
    arguments.insert(arguments.end(), more.begin(), more.end());
    return run(arguments);
  };
  const auto unknown = start({"--set", "plain.users=no-such-user-here"});
  CHECK(unknown.status == exit_status(errc::invalid_argument));
  CHECK(unknown.output.find("no-such-user-here") != std::string::npos);
  std::filesystem::permissions(server.data_folder() / "token", std::filesystem::perms::others_read,
                               std::filesystem::perm_options::add);
  const auto readable = start({});
  CHECK(readable.status == exit_status(errc::unavailable));
  CHECK(readable.output.find("chmod 600") != std::string::npos);
}

TEST_CASE("hivectl knows the port of the pages for what it is") {
  const node server;
  // If hivectl kept trying until its timeout, run() would give up first.
  const auto told = run({program("hivectl"), "--endpoint", "127.0.0.1:" + std::to_string(server.metrics_port()),
                         "--timeout", "10m", "status"});
  INFO(told.output);
  CHECK(told.status == exit_status(errc::failed_precondition));
  CHECK(told.output.find("is an HTTP port") != std::string::npos);
  CHECK(told.output.find("node.metrics_listen") != std::string::npos);
  CHECK(told.output.find("task get") == std::string::npos);
}
