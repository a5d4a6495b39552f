#include "client/test_node.hpp"

#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <sys/wait.h>

#include <cstdlib>
#include <filesystem>
#include <format>
#include <future>
#include <sstream>
#include <system_error>

#include "base/file_io.hpp"
#include "client/network/threads.hpp"

namespace hive {
namespace {

constexpr int ready_timeout_ms = 60'000;
constexpr std::size_t shown_log_bytes = 2000;

struct node_ports {
  std::uint16_t clients;
  std::uint16_t http;
};

void check_system_call(bool has_worked, const char* action) {
  if (has_worked) return;
  const std::string cause = std::generic_category().message(errno);
  throw_call_error({errc::unavailable, std::string{"The test node cannot "} + action + ": " + cause, {}});
}

std::string find_hived() {
  const char* const chosen = std::getenv("HIVED");
  const char* const search_path = std::getenv("PATH");
  const std::string name = chosen != nullptr && *chosen != '\0' ? chosen : "hived";
  // As in a shell, a name with a slash is not searched for.
  std::istringstream folders{name.find('/') == std::string::npos && search_path != nullptr ? search_path : "."};
  for (std::string folder; std::getline(folders, folder, ':');) {
    const auto program = std::filesystem::absolute(std::filesystem::path{folder} / name);
    if (::access(program.c_str(), X_OK) == 0 && std::filesystem::is_regular_file(program)) return program;
  }
  throw_call_error(
      {errc::not_found, "Cannot find the program " + name + ". Put hived on the PATH, or set HIVED to its path.", {}});
}

/// Lets the kernel choose an abstract address, which unlike a path is never too long. Returns it as systemd would.
std::string bind_notify_socket(int socket) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  socklen_t size = sizeof address;
  auto* const generic = reinterpret_cast<sockaddr*>(&address);
  check_system_call(
      ::bind(socket, generic, sizeof address.sun_family) == 0 && ::getsockname(socket, generic, &size) == 0,
      "bind a socket");
  return std::string{"@"} + &address.sun_path[1];
}

std::vector<std::string> node_environment(const std::string& notify_address) {
  std::vector<std::string> variables{"HIVE_NODE_LISTEN=127.0.0.1:0", "HIVE_NODE_METRICS_LISTEN=127.0.0.1:0",
                                     "NOTIFY_SOCKET=" + notify_address};
  for (char** entry = environ; entry != nullptr && *entry != nullptr; ++entry) {
    const std::string_view variable = *entry;
    if (!variable.starts_with("HIVE_") && !variable.starts_with("NOTIFY_SOCKET=")) variables.emplace_back(variable);
  }
  return variables;
}

std::vector<char*> as_c_list(std::vector<std::string>& texts) {
  std::vector<char*> list;
  for (std::string& text : texts) list.push_back(text.data());
  list.push_back(nullptr);
  return list;
}

/// Starts a program in `folder`, which the kernel kills when the calling thread ends. Returns its pid, or -errno.
pid_t spawn_tied(const char* folder, char* const* command, char* const* environment) {
  const pid_t parent = ::getpid();
  if (const pid_t child = ::fork(); child != 0) return child < 0 ? -errno : child;
  // The parent has threads, so only system calls are safe here.
  sigset_t none;
  ::sigemptyset(&none);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
  if (::prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || ::getppid() != parent || ::chdir(folder) != 0) ::_exit(127);
  ::dup2(::open("log", O_WRONLY | O_CREAT | O_APPEND, 0600), STDERR_FILENO);
  ::dup2(STDERR_FILENO, STDOUT_FILENO);
  ::syscall(SYS_close_range, 3U, ~0U, 0U);  // The test's sockets must close when the test closes them.
  ::execve(command[0], command, environment);
  ::_exit(127);
}

/// Whether the node has said that it is ready.
bool await_ready(int socket) {
  std::array<char, 4096> message{};
  for (pollfd watched{socket, POLLIN, 0}; TEMP_FAILURE_RETRY(::poll(&watched, 1, ready_timeout_ms)) == 1;) {
    const ssize_t size = ::recv(socket, message.data(), message.size(), 0);
    if (size <= 0) break;
    if (std::string_view{message.data(), static_cast<std::size_t>(size)}.find("READY=1") != std::string_view::npos)
      return true;
  }
  return false;
}

std::string why_not_ready(pid_t node) {
  siginfo_t ending{};
  ::waitid(P_PID, static_cast<id_t>(node), &ending, WEXITED | WNOHANG | WNOWAIT);
  if (ending.si_pid == 0) return std::format("it was not ready after {} seconds", ready_timeout_ms / 1000);
  return std::format("{} {}", ending.si_code == CLD_EXITED ? "its exit status is" : "it got signal", ending.si_status);
}

}  // namespace

struct test_node::state {
  ~state() {
    if (node > 0) ::kill(node, SIGKILL);
    if (parent_thread.joinable()) parent_thread.join();
    if (node > 0) TEMP_FAILURE_RETRY(::waitpid(node, nullptr, 0));
    std::error_code ignored;
    if (!folder.empty()) std::filesystem::remove_all(folder, ignored);
  }

  /// The node is tied to a thread of its own, because the caller's thread may end before the test does.
  void start(std::vector<std::string> command) {
    auto environment = node_environment(bind_notify_socket(notifications.get()));
    std::promise<pid_t> spawned;
    auto pid = spawned.get_future();
    parent_thread = start_thread(
        [this, spawned = std::move(spawned), words = as_c_list(command), variables = as_c_list(environment)]() mutable {
          const pid_t child = spawn_tied(folder.c_str(), words.data(), variables.data());
          spawned.set_value(child);
          siginfo_t ending{};
          // WNOWAIT keeps the pid reserved, so that the destructor cannot kill a stranger.
          if (child > 0) TEMP_FAILURE_RETRY(::waitid(P_PID, static_cast<id_t>(child), &ending, WEXITED | WNOWAIT));
          ::shutdown(notifications.get(), SHUT_RD);
        });
    node = pid.get();
    if (node < 0) errno = -node;
    check_system_call(node > 0, "start a process");
  }

  const pid_t owner = ::getpid();
  const unique_fd notifications{::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0)};
  std::string folder;
  pid_t node = 0;
  std::thread parent_thread;
  std::string endpoint;
  std::string url;
};

test_node::test_node(const test_node_options& chosen) : state_(std::make_unique<state>()) {
  std::vector<std::string> command{find_hived(), "--data-dir", "data", "--http-listen", "127.0.0.1:0"};
  if (chosen.skip_time) command.insert(command.end(), {"--set", "testing.skip_time=true"});
  command.insert(command.end(), chosen.arguments.begin(), chosen.arguments.end());

  std::string folder = std::filesystem::absolute(std::filesystem::temp_directory_path() / "hive-XXXXXX");
  check_system_call(::mkdtemp(folder.data()) != nullptr, "create a temporary folder");
  state_->folder = folder;

  state_->start(command);
  if (!await_ready(state_->notifications.get())) {
    std::string tail = log();
    tail.erase(0, tail.size() - std::min(tail.size(), shown_log_bytes));
    const std::string why = why_not_ready(state_->node);
    throw_call_error({errc::unavailable, std::format("{} did not start: {}. {}", command.front(), why, tail), {}});
  }
  ::shutdown(state_->notifications.get(), SHUT_RD);  // Later notices would fill the socket, and delay the node.
  const auto ports = decode<node_ports>(read_whole_file(folder + "/data/ports.json"), "ports.json");
  state_->endpoint = "127.0.0.1:" + std::to_string(ports.clients);
  state_->url = "http://127.0.0.1:" + std::to_string(ports.http);
}

test_node::~test_node() {
  // In a forked child, the node and its thread belong to the parent.
  if (::getpid() != state_->owner) std::ignore = state_.release();
}

app_options test_node::options() const {
  return {.endpoint = state_->endpoint, .ignores_environment = true, .replay_always = true, .throws_if_parked = true};
}

const std::string& test_node::url() const { return state_->url; }

std::string test_node::log() const { return read_whole_file(state_->folder + "/log"); }

}  // namespace hive
