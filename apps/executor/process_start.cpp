#include "apps/executor/process_start.hpp"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <string_view>

#include "apps/executor/guardian/guardian_messages.hpp"
#include "base/text.hpp"

namespace hive::executor {
namespace {

error system_failure(const std::string& what, int code) {
  return {errc::unavailable, what + ": " + std::strerror(code), {}};
}

struct pipe_ends {
  unique_fd reading;
  unique_fd writing;
};

result<pipe_ends> make_pipe() {
  std::array<int, 2> raw{};
  if (::pipe2(raw.data(), O_CLOEXEC) != 0) return system_failure("cannot create a pipe", errno);
  pipe_ends ends{unique_fd{raw[0]}, unique_fd{raw[1]}};
  if (::fcntl(ends.reading.get(), F_SETFL, O_NONBLOCK) != 0) return system_failure("cannot set up a pipe", errno);
  return ends;
}

/// Standard input as a file in memory: no pipe to feed, none to fill up, and no SIGPIPE when nobody reads it.
result<unique_fd> make_stdin(const std::string& text) {
  unique_fd file{::memfd_create("hive-stdin", MFD_CLOEXEC)};
  if (!file.is_open()) return system_failure("cannot create the standard input", errno);
  for (std::size_t done = 0; done < text.size();) {
    const ssize_t written = ::write(file.get(), text.data() + done, text.size() - done);
    if (written < 0) return system_failure("cannot write the standard input", errno);
    done += static_cast<std::size_t>(written);
  }
  if (::lseek(file.get(), 0, SEEK_SET) != 0) return system_failure("cannot rewind the standard input", errno);
  return file;
}

bool is_executable_file(const std::string& path) {
  struct stat about {};
  return ::stat(path.c_str(), &about) == 0 && S_ISREG(about.st_mode) && ::access(path.c_str(), X_OK) == 0;
}

/// In the PATH that the task was given, as a shell in the process's folder would: an entry that is relative, or empty,
/// is meant from there.
result<std::string> find_program(const start_request& request) {
  const std::string& name = request.argv.front();
  if (name.find('/') != std::string::npos) return name;
  const auto path =
      std::find_if(request.env.begin(), request.env.end(), [](const auto& entry) { return entry.first == "PATH"; });
  const std::string folders = path == request.env.end() ? "/usr/local/bin:/usr/bin:/bin" : path->second;
  for (const std::string_view entry : split(folders, ':')) {
    const std::string folder{entry.empty() ? "." : entry};
    const std::string candidate = folder + "/" + name;
    const bool is_relative = folder.front() != '/' && !request.cwd.empty();
    if (is_executable_file(is_relative ? request.cwd + "/" + candidate : candidate)) return candidate;
  }
  const std::string hint = name == "bash" ? "; install it on this worker: plans run shell code with it" : "";
  return error{errc::not_found, "the program '" + name + "' is not in PATH (" + folders + ")" + hint,
               "payload.argv[0]"};
}

void add_text(std::string& body, std::string_view text) {
  body += text;
  body += '\0';
}

std::string make_start_order(const start_request& request, const std::string& program) {
  std::string bytes(sizeof(order_header), '\0');
  add_text(bytes, program);
  add_text(bytes, request.cwd);
  add_text(bytes, request.token);
  add_text(bytes, request.share.cores);
  add_text(bytes, request.share.join_file);
  for (const std::string& argument : request.argv) add_text(bytes, argument);
  for (const auto& [name, value] : request.env) {
    bytes += name;
    bytes += '=';
    add_text(bytes, value);
  }
  const order_header header{order_kind::start,
                            static_cast<std::uint32_t>(request.argv.size()),
                            static_cast<std::uint32_t>(bytes.size() - sizeof(order_header)),
                            request.share.holds_resources ? 1U : 0U,
                            request.awaits_background ? 1U : 0U,
                            request.awaits_daemons ? 1U : 0U};
  std::memcpy(bytes.data(), &header, sizeof header);
  return bytes;
}

/// On the thread of this run, which may stand still with a disk that hangs. Who starts the process serves others too.
void touch(const start_request& request, const std::string& program) {
  struct stat about {};
  if (!request.cwd.empty()) ::stat(request.cwd.c_str(), &about);
  const bool is_relative = program.front() != '/' && !request.cwd.empty();
  const std::string path = is_relative ? request.cwd + "/" + program : program;
  const unique_fd file{::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK)};
  char first = 0;
  static_cast<void>(file.is_open() && ::read(file.get(), &first, sizeof first) == 1);
}

/// The stream over which the order was sent.
result<workplace::stream> give_order(workplace& place, const std::string& order, const std::vector<int>& files) {
  for (bool is_second_try = false;; is_second_try = true) {
    auto stream = place.take_stream();
    if (!stream || send_all(stream->socket.get(), order, files)) return stream;
    const int code = errno;
    const bool is_lost = code == EPIPE || code == ECONNRESET;
    if (is_lost) place.on_guardian_lost(stream->generation);
    if (!is_lost || is_second_try) return system_failure("the guardian process does not answer", code);
  }
}

}  // namespace

result<started_process> start_process(workplace& place, const start_request& request) {
  const auto program = find_program(request);
  if (!program) return program.failure();
  static const unique_fd nothing{::open("/dev/null", O_RDONLY | O_CLOEXEC)};
  const auto input = request.stdin_text.empty() ? result<unique_fd>{unique_fd{}} : make_stdin(request.stdin_text);
  if (!input) return input.failure();
  auto output = make_pipe();
  if (!output) return output.failure();
  auto error_output = make_pipe();
  if (!error_output) return error_output.failure();
  touch(request, *program);
  auto stream =
      give_order(place, make_start_order(request, *program),
                 {input->is_open() ? input->get() : nothing.get(), output->writing.get(), error_output->writing.get()});
  if (!stream) return stream.failure();
  return started_process{std::move(*stream), std::move(output->reading), std::move(error_output->reading)};
}

void send_signal(const started_process& process, int number) {
  const order_header header{order_kind::signal, static_cast<std::uint32_t>(number), 0};
  send_all(process.guardian.socket.get(), {reinterpret_cast<const char*>(&header), sizeof header});
}

error start_failure(const start_request& request, int code) {
  const std::string what =
      "cannot start '" + request.argv.front() + "'" + (request.cwd.empty() ? "" : " in " + request.cwd);
  const bool is_systems_fault = code == EAGAIN || code == ENOMEM || code == EMFILE || code == ENFILE;
  return {is_systems_fault ? errc::unavailable : errc::not_found, what + ": " + std::strerror(code), "payload.argv[0]"};
}

std::vector<std::string> interpreter_of(const std::string& script) {
  constexpr const char* blanks = " \t\r";
  const std::string standard = "/bin/sh";
  if (script.rfind("#!", 0) != 0) return {standard};
  const std::string_view line = trim(std::string_view{script}.substr(2, script.find('\n') - 2), blanks);
  if (line.empty()) return {standard};
  const std::string program{line.substr(0, line.find_first_of(blanks))};
  if (program == line) return {program};
  return {program, std::string{trim(line.substr(program.size()), blanks)}};
}

}  // namespace hive::executor
