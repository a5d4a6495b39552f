#include "wire/gate/access/greeting.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <filesystem>
#include <fstream>

#include <poll.h>
#include <sys/socket.h>
#include <sstream>

#include "base/text_file.hpp"

namespace hive::gate {
namespace {

using clock = std::chrono::steady_clock;
using std::chrono::milliseconds;

/// Of a request of HTTP too, so that a server of it sees a whole, wrong one, and answers at once.
constexpr std::string_view end_of_line = "\r\n\r\n";
constexpr std::string_view hello = "hive 1 ";
/// As long as the version of HTTP in its place: some servers wait for that before they find it wrong.
constexpr std::string_view no_token = "no-token";
constexpr std::string_view welcome = "hive ok";
constexpr std::string_view refusal_start = "hive refused ";

constexpr char tls_alert_record = 0x15;
constexpr char tls_handshake_record = 0x16;

bool is_token_letter(char letter) {
  return (letter >= 'a' && letter <= 'z') || (letter >= 'A' && letter <= 'Z') || (letter >= '0' && letter <= '9');
}

/// A first line for people, harmless on a terminal.
std::string first_line(std::string_view text) {
  constexpr std::size_t bytes_max = 60;
  std::string line;
  for (const char letter : text.substr(0, std::min(text.find_first_of("\r\n"), bytes_max)))
    line += letter >= ' ' && letter <= '~' ? letter : '?';
  return line;
}

error something_else(std::string_view answer) {
  if (answer.starts_with("HTTP/"))
    return {errc::failed_precondition,
            "this is an HTTP port, perhaps the HTTP API (http.listen) or the metrics port (node.metrics_listen); "
            "connect to node.listen instead (port 7117 by default)",
            {}};
  if (answer.front() == tls_alert_record || answer.front() == tls_handshake_record)
    return {errc::failed_precondition,
            "the server requires TLS: set client.tls_certificate, client.tls_key and client.tls_authority",
            {}};
  return {errc::failed_precondition, "the server is not a hive node; it sent \"" + first_line(answer) + "\"", {}};
}

result<void> judge(std::string_view answer) {
  const std::string_view line = answer.substr(0, answer.size() - end_of_line.size());
  if (line == welcome) return {};
  if (!line.starts_with(refusal_start)) return something_else(answer);
  const std::string_view reason = line.substr(refusal_start.size());
  std::uint8_t code = 0;
  const auto [stop, failure] = std::from_chars(reason.data(), reason.data() + reason.size(), code);
  if (failure != std::errc{}) return something_else(answer);
  const auto rest = reason.substr(static_cast<std::size_t>(stop - reason.data()));
  return error{static_cast<errc>(code), std::string(rest.substr(std::min<std::size_t>(1, rest.size()))), {}};
}

/// False: not in time.
bool wait_readable(int socket, clock::time_point deadline, const std::stop_token& stop) {
  constexpr milliseconds slice{50};
  pollfd waiting{socket, POLLIN, 0};
  while (waiting.revents == 0) {
    const auto left = std::chrono::ceil<milliseconds>(deadline - clock::now());
    if (left.count() <= 0 || stop.stop_requested()) return false;
    if (::poll(&waiting, 1, static_cast<int>(std::min(left, slice).count())) < 0 && errno != EINTR) return false;
  }
  return true;
}

/// True once it cannot become an answer of a node.
bool is_foreign(std::string_view answer) {
  constexpr std::string_view name = "hive ";
  return answer.substr(0, name.size()) != name.substr(0, std::min(answer.size(), name.size()));
}

}  // namespace

std::string write_greeting(std::string_view token) {
  return std::string(hello) + std::string(token.empty() ? no_token : token) + std::string(end_of_line);
}

std::size_t greeting_size(std::string_view text) {
  const std::size_t end = text.find(end_of_line);
  return end == std::string_view::npos ? 0 : end + end_of_line.size();
}

std::optional<std::string> read_greeting(std::string_view text) {
  if (!text.starts_with(hello) || !text.ends_with(end_of_line)) return {};
  const std::string_view token = text.substr(hello.size(), text.size() - hello.size() - end_of_line.size());
  if (token == no_token) return std::string{};
  if (token.empty() || !std::all_of(token.begin(), token.end(), is_token_letter)) return {};
  return std::string(token);
}

std::string write_welcome() { return std::string(welcome) + std::string(end_of_line); }

std::string write_refusal(const error& why) {
  std::string message = why.message;
  std::replace(message.begin(), message.end(), '\r', ' ');
  message.resize(std::min(message.size(), greeting_bytes_max / 2));
  return std::string(refusal_start) + std::to_string(static_cast<unsigned>(why.code)) + " " + message +
         std::string(end_of_line);
}

result<void> greet_node(int socket, std::string_view token, milliseconds timeout, const std::stop_token& stop) {
  const auto deadline = clock::now() + timeout;
  const std::string greeting = write_greeting(token);
  // A new socket has room for it.
  if (::send(socket, greeting.data(), greeting.size(), MSG_NOSIGNAL) != static_cast<ssize_t>(greeting.size()))
    return error{errc::unavailable, std::string("the connection was closed: ") + std::strerror(errno), {}};
  std::string answer;
  while (greeting_size(answer) == 0) {
    if (is_foreign(answer) || answer.size() >= greeting_bytes_max) return something_else(answer);
    if (!wait_readable(socket, deadline, stop))
      return error{errc::unavailable, "the server did not respond; is it a hive node?", {}};
    std::array<char, greeting_bytes_max> chunk{};
    const ssize_t count = ::recv(socket, chunk.data(), chunk.size() - answer.size(), 0);
    if (count < 0 && (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR)) continue;
    if (count <= 0)
      return error{errc::unavailable,
                   std::string("the server closed the connection without responding") +
                       (count < 0 ? std::string(": ") + std::strerror(errno) : std::string{}),
                   {}};
    answer.append(chunk.data(), static_cast<std::size_t>(count));
  }
  return judge(answer);
}

result<std::string> read_token_file(const std::string& path) {
  constexpr std::streamsize token_file_bytes_max = 16 << 10;
  std::error_code unknown;
  if (!std::filesystem::exists(path, unknown) && !unknown)
    return error{errc::not_found, "the token file " + path + " does not exist", "client.token_file"};
  std::ifstream file(path, std::ios::binary);
  std::string bytes(token_file_bytes_max, '\0');
  bytes.resize(static_cast<std::size_t>(file.read(bytes.data(), token_file_bytes_max).gcount()));
  const auto text = decode_text_file(bytes);
  if (!text)
    return error{errc::invalid_argument, "the token file " + path + " " + text.failure().message, "client.token_file"};
  std::string token;
  if (!(std::istringstream{*text} >> token))
    return error{errc::invalid_argument, "the token file " + path + " cannot be read, or is empty",
                 "client.token_file"};
  if (token.size() > greeting_bytes_max / 2 || !std::all_of(token.begin(), token.end(), is_token_letter))
    return error{errc::invalid_argument, path + " is not a valid node token file", "client.token_file"};
  return token;
}

}  // namespace hive::gate
