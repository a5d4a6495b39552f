#include "wire/gate/access/plain_access.hpp"

#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <limits>
#include <utility>

#include <fcntl.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file_io.hpp"
#include "base/hex_text.hpp"
#include "base/random.hpp"
#include "base/text.hpp"
#include "wire/gate/access/greeting.hpp"

namespace hive::gate {
namespace {

constexpr std::size_t token_words = 4;
/// What the library needs for one user's line.
constexpr std::size_t user_bytes_max = 16U << 10U;

std::optional<uid_t> find_user(const std::string& text) {
  if (const auto number = parse_number<uid_t>(text)) return number;
  passwd entry{};
  passwd* found = nullptr;
  std::vector<char> text_of_entry(user_bytes_max);
  ::getpwnam_r(text.c_str(), &entry, text_of_entry.data(), text_of_entry.size(), &found);
  return found == nullptr ? std::nullopt : std::optional(entry.pw_uid);
}

std::string name_of(uid_t user) {
  passwd entry{};
  passwd* found = nullptr;
  std::vector<char> text_of_entry(user_bytes_max);
  ::getpwuid_r(user, &entry, text_of_entry.data(), text_of_entry.size(), &found);
  return found == nullptr ? std::to_string(user) : std::string(entry.pw_name);
}

std::string random_token() {
  std::string token;
  for (std::size_t word = 0; word < token_words; ++word) token += to_hex(system_random(), 16);
  return token;
}

error file_failure(const std::string& path) {
  return {errc::unavailable, "cannot create the token file " + path + ": " + std::strerror(errno), "node.data_dir"};
}

/// Whole or not at all: a node that was ended meanwhile must not leave an empty token behind.
result<void> make_token_file(const std::string& path) {
  const std::string draft = path + ".new";
  ::unlink(draft.c_str());
  const int file = ::open(draft.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR);
  if (file < 0) return file_failure(draft);
  // Synced before the rename, or a power cut could leave an empty file under the final name.
  const bool is_written = write_all(file, random_token() + "\n") && ::fsync(file) == 0;
  const bool is_closed = ::close(file) == 0;
  if (!is_written || !is_closed || ::rename(draft.c_str(), path.c_str()) != 0) return file_failure(path);
  // Users copy the token, so it must not change after a power cut.
  if (!sync_directory(std::filesystem::path(path).parent_path())) return file_failure(path);
  return {};
}

/// Kubernetes gives the pod's fsGroup access to every file of a volume whenever it mounts it. That access is taken
/// back here. A token that every user could read may be known, and is not trusted.
bool make_private(const std::string& path, mode_t mode) {
  if ((mode & S_IRWXO) != 0) return false;
  return (mode & S_IRWXG) == 0 || ::chmod(path.c_str(), S_IRUSR | S_IWUSR) == 0;
}

result<std::string> token_of_node(const std::string& path) {
  struct stat status {};
  if (::stat(path.c_str(), &status) != 0) {
    if (auto made = make_token_file(path); !made) return made.failure();
  } else if (!make_private(path, status.st_mode)) {
    return error{errc::unavailable,
                 "other users can access the token file " + path + ": run chmod 600 on it, or delete it",
                 "node.data_dir"};
  }
  auto token = read_token_file(path);
  if (!token)
    return error{errc::unavailable, token.failure().message + "; delete it, and the node will create a new one",
                 "node.data_dir"};
  return token;
}

/// In the same time wherever they differ.
bool is_same_token(const std::string& left, const std::string& right) {
  if (left.size() != right.size()) return false;
  unsigned difference = 0;
  for (std::size_t at = 0; at < left.size(); ++at) difference |= static_cast<unsigned>(left[at] ^ right[at]);
  return difference == 0;
}

identity with_all_roles(std::string name) {
  identity who;
  who.name = std::move(name);
  who.roles = all_roles();
  who.valid_until_unix_s = std::numeric_limits<std::int64_t>::max();
  return who;
}

}  // namespace

result<identity> plain_access::admit(std::optional<uid_t> owner, const std::string& shown_token) const {
  const auto known = owner ? users.find(*owner) : users.end();
  if (trusts_loopback || known != users.end() || (!shown_token.empty() && is_same_token(shown_token, token)))
    return with_all_roles(known != users.end() ? known->second : owner ? std::to_string(*owner) : "unknown");
  const std::string served = join(users, ", ", [](const auto& user) { return user.second; });
  const std::string number = owner ? std::to_string(*owner) : std::string{};
  return error{errc::permission_denied,
               "this node only allows the users " + served +
                   (owner ? ", not you (" + number + ")" : ", and cannot identify the user of this connection") +
                   ". Ask its operator to " +
                   (owner ? "add \"" + number + "\" or your user name to plain.users, or to " : "") +
                   "give you a copy of its token file " + token_path +
                   " (set client.token_file or HIVE_CLIENT_TOKEN_FILE to its path)" +
                   (shown_token.empty() ? "" : " in place of the wrong token that you sent") +
                   ", or to start it with --trust-loopback, which allows every user on this machine",
               {}};
}

result<identity> plain_access::admit_remote(const std::string& shown_token) const {
  if (!shown_token.empty() && is_same_token(shown_token, token)) return with_all_roles("unknown");
  return error{errc::permission_denied,
               std::string(shown_token.empty() ? "authentication is required" : "this node does not know your token") +
                   ": use a client certificate from the cluster's CA (hivectl tls issue), or send a token as "
                   "Authorization: Bearer TOKEN",
               {}};
}

result<plain_access> make_plain_access(const std::vector<std::string>& users, bool trusts_loopback,
                                       const std::string& data_folder) {
  plain_access made;
  made.trusts_loopback = trusts_loopback;
  made.users = {{0, "root"}};
  made.users.emplace(::geteuid(), name_of(::geteuid()));
  for (const auto& text : users) {
    const auto user = find_user(text);
    if (!user) return error{errc::invalid_argument, "there is no user \"" + text + "\" on this machine", "plain.users"};
    made.users.emplace(*user, text);
  }
  made.token_path = std::filesystem::absolute(std::filesystem::path(data_folder) / "token").string();
  auto token = token_of_node(made.token_path);
  if (!token) return token.failure();
  made.token = std::move(*token);
  return made;
}

}  // namespace hive::gate
