// Thousands of connections that say nothing, or begin something and stop. They come again as soon as they are closed.
#include <algorithm>
#include <atomic>
#include <catch2/catch.hpp>
#include <cstdio>
#include <fstream>
#include <functional>
#include <nlohmann/json.hpp>
#include <sstream>
#include <thread>

#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/http_connection.hpp"
#include "tests/integration/support/tls_fixture.hpp"
#include "tests/skip.hpp"
#include "tests/wire/gate/raw_peer.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;

namespace {

constexpr std::size_t stalled_count = 2'000;
constexpr std::size_t http_stalled_count = 5'000;
constexpr int asked_count = 400;
/// The first bytes of a TLS handshake.
const std::string tls_begin("\x16\x03\x01\x02\x00\x01", 6);
constexpr auto measured_time = 15s;

double cpu_seconds(pid_t pid) {
  std::ifstream file("/proc/" + std::to_string(pid) + "/stat");
  std::string text{std::istreambuf_iterator<char>(file), {}};
  std::istringstream fields(text.substr(text.rfind(')') + 2));
  std::string skipped;
  for (int field = 3; field < 14; ++field) fields >> skipped;
  double user = 0;
  double system = 0;
  fields >> user >> system;
  return (user + system) / static_cast<double>(::sysconf(_SC_CLK_TCK));
}

class stalled_crowd {
 public:
  /// `words`: what they say before they stop, in turn.
  stalled_crowd(std::uint16_t port, std::size_t count, std::vector<std::string> words)
      : port_(port), words_(std::move(words)), sockets_(count, pollfd{-1, POLLIN, 0}) {
    for (std::size_t at = 0; at < sockets_.size(); ++at) open(at);
  }
  ~stalled_crowd() {
    for (const auto& one : sockets_) ::close(one.fd);
  }
  stalled_crowd(const stalled_crowd&) = delete;
  stalled_crowd& operator=(const stalled_crowd&) = delete;

  /// Opens those again that the node has closed.
  void stay(std::chrono::milliseconds time) {
    const auto deadline = std::chrono::steady_clock::now() + time;
    while (std::chrono::steady_clock::now() < deadline) {
      ::poll(sockets_.data(), sockets_.size(), 100);
      for (std::size_t at = 0; at < sockets_.size(); ++at) {
        if (sockets_[at].revents == 0) continue;
        ::close(sockets_[at].fd);
        open(at);
        ++opened_again_;
      }
    }
  }
  [[nodiscard]] std::uint64_t opened_again() const { return opened_again_; }

 private:
  void open(std::size_t at) {
    const int socket = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    REQUIRE(socket >= 0);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port_);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    REQUIRE(::connect(socket, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0);
    const std::string& said = words_[at % words_.size()];
    if (!said.empty()) ::send(socket, said.data(), said.size(), MSG_NOSIGNAL);
    sockets_[at] = {socket, POLLIN, 0};
  }

  std::uint16_t port_;
  std::vector<std::string> words_;
  std::vector<pollfd> sockets_;
  std::uint64_t opened_again_ = 0;
};

/// hived needs as many, and two for each HTTP connection that it allows at most.
bool raise_descriptor_limit(std::size_t wanted) {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_max < wanted) return false;
  limit.rlim_cur = limit.rlim_max;
  return ::setrlimit(RLIMIT_NOFILE, &limit) == 0;
}

/// Checks that every request is answered beside the crowd. If each had to wait until a stalled connection timed out,
/// they would take over an hour.
void check_undisturbed(const char* name, std::uint16_t port, const std::vector<std::string>& words,
                       const std::function<bool()>& ask) {
  stalled_crowd crowd(port, http_stalled_count, words);
  std::atomic<bool> is_over{false};
  std::thread others([&] {
    while (!is_over) crowd.stay(100ms);
  });
  int answered = 0;
  while (answered < asked_count && ask()) ++answered;
  is_over = true;
  others.join();
  INFO(name);
  CHECK(answered == asked_count);
}

std::size_t count_sockets(pid_t pid) {
  std::size_t count = 0;
  for (const auto& one : std::filesystem::directory_iterator("/proc/" + std::to_string(pid) + "/fd")) {
    std::error_code gone;
    if (std::filesystem::read_symlink(one, gone).string().starts_with("socket:")) ++count;
  }
  return count;
}

}  // namespace

TEST_CASE("each part of a request to the HTTP API has its time, and so has an answer's way to the client") {
  constexpr std::size_t log_bytes = 8'000'000;  // more than the kernel keeps on the way
  node server({"--set", "tasks.log_bytes_max=8388608"});
  const std::string tasks = "/api/v1/tasks";
  const std::string host = " HTTP/1.1\r\nHost: localhost\r\n";
  http_connection silent(server.http_port(), 100);  // 10 s for the header
  http_connection within_header(server.http_port(), 100);
  REQUIRE(within_header.send("POST " + tasks + host));
  http_connection within_body(server.http_port(), 100);  // 60 s
  REQUIRE(within_body.send("POST " + tasks + host + "Content-Length: 10\r\n\r\n{"));
  http_connection between_requests(server.http_port(), 100);  // 75 s
  REQUIRE(between_requests.get("/api/v1/status").status == 200);

  const auto worker = server.start_process_worker("w", 1);
  const auto made = http_connection(server.http_port())
                        .ask("POST", tasks,
                             R"({"type": "process", "payload": {"script": "head -c )" + std::to_string(log_bytes) +
                                 R"( /dev/zero | tr '\\0' x"}})");
  REQUIRE(made.status == 201);
  const std::string task = tasks + "/" + nlohmann::json::parse(made.body).at("task_id").get<std::string>();
  const auto done = http_connection(server.http_port(), 60).get(task + "?wait=50s");
  REQUIRE(nlohmann::json::parse(done.body).at("status").at("state") == "completed");
  CHECK(http_connection(server.http_port(), 60).get(task + "/logs").body.size() == log_bytes);

  CHECK(silent.is_ended());
  CHECK(within_header.receive().status == 408);
  CHECK(within_header.is_ended());
  CHECK(within_body.receive().status == 408);
  CHECK(within_body.is_ended());
  CHECK(between_requests.is_ended());
  const auto before = count_sockets(server.hived().pid());
  http_connection not_reading(server.http_port());
  REQUIRE(not_reading.send("GET " + task + "/logs" + host + "\r\n"));
  REQUIRE(not_reading.receive_head().status == 200);  // 30 s for the next piece
  CHECK(eventually([&] { return count_sockets(server.hived().pid()) <= before; }, 90s));
  CHECK(not_reading.rest().size() < log_bytes);
}

TEST_CASE("an honest client of the HTTP API does not notice 5,000 stalled connections") {
  if (!raise_descriptor_limit(2 * http_stalled_count + 1'000)) {
    report_skipped("too few file descriptors are allowed here");
    return;
  }
  const std::string head = " /api/v1/tasks HTTP/1.1\r\nHost: localhost\r\n";
  const std::vector<std::string> slow_words{
      "", "GET" + head, "POST" + head + "Content-Length: 1000\r\n\r\n{",
      "GET /api/v1/events HTTP/1.1\r\nHost: localhost\r\nAccept: text/event-stream\r\n\r\n"};
  {
    const node plain;
    check_undisturbed("HTTP", plain.http_port(), slow_words,
                      [&] { return http_get(plain.http_port(), "/api/v1/status").status == 200; });
  }
  const secure_node secure;
  const auto files = secure.issued.files("admin");
  const std::string request = "GET /api/v1/status HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";
  check_undisturbed("HTTPS", secure.server.http_port(), {"", tls_begin}, [&] {
    gate::test::raw_peer peer(secure.server.http_port());
    if (!peer.shake(&files) || !peer.send({request.begin(), request.end()})) return false;
    const auto answer = peer.receive(1U << 16U);
    return std::string(answer.begin(), answer.end()).starts_with("HTTP/1.1 200");
  });
}

TEST_CASE("2,000 stalled connections cost the node little processor time and keep no honest client out") {
  if (!raise_descriptor_limit(stalled_count + 200)) {
    report_skipped("too few file descriptors are allowed here");
    return;
  }
  const secure_node node;
  auto& hived = const_cast<secure_node&>(node).server.hived();
  stalled_crowd crowd(node.port(), stalled_count, {tls_begin, "", "", ""});
  crowd.stay(1s);
  const double before = cpu_seconds(hived.pid());
  const auto started = std::chrono::steady_clock::now();
  crowd.stay(measured_time);
  const double used = cpu_seconds(hived.pid()) - before;
  const double share = used / std::chrono::duration<double>(std::chrono::steady_clock::now() - started).count();
  std::printf("hived with %zu stalled connections: %.2f %% of a processor, %llu opened again\n", stalled_count,
              share * 100, static_cast<unsigned long long>(crowd.opened_again()));
  CHECK(share < 0.2);  // it sleeps instead of polling them; a busy machine only lowers its share
  // The node does close them, and an honest client gets in while the crowd is there.
  CHECK(crowd.opened_again() >= stalled_count);
  CHECK(node.ctl("me", {"status"}).status == 0);
}
