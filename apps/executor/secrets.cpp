#include "apps/executor/secrets.hpp"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <utility>

#include "base/file_io.hpp"
#include "base/text_file.hpp"

namespace hive::executor {
namespace {

constexpr std::size_t redacted_bytes_min = 8;
constexpr std::size_t secret_bytes_max = 64 << 10;
constexpr std::string_view mask = "***";
constexpr std::string_view in_environment = "env:";
constexpr std::string_view in_file = "file:";

error fault(errc code, const std::string& reference, const std::string& why) {
  return {code, "the secret " + reference + " " + why, "payload.env"};
}

result<std::string> read_secret_file(const std::string& reference, const std::string& folder) {
  if (folder.empty()) return fault(errc::not_found, reference, "needs a worker that was started with --secrets-dir");
  const std::string name = reference.substr(in_file.size());
  if (name.empty() || name.find('/') != std::string::npos || name.starts_with('.')) {
    return fault(errc::invalid_argument, reference, "is not a valid file name");
  }
  const std::string path = folder + "/" + name;
  struct stat about {};
  if (::stat(path.c_str(), &about) != 0) {
    return fault(errc::not_found, reference, std::string{"cannot be read on this worker: "} + std::strerror(errno));
  }
  if ((about.st_mode & (S_IRWXG | S_IRWXO)) != 0) {
    return fault(errc::permission_denied, reference, "is readable by other users on this worker: run chmod 600 on it");
  }
  std::ifstream file{path, std::ios::binary};
  std::string value = read_up_to(file, secret_bytes_max + 1);
  if (file.bad() || !file.eof()) return fault(errc::invalid_argument, reference, "must be a file of at most 64 KiB");
  auto text = decode_text_file(std::move(value));
  if (!text) return fault(errc::invalid_argument, reference, text.failure().message);
  value = *std::move(text);
  // Empty lines after a secret of one line are not part of it.
  const std::size_t line_end = value.find_first_of("\r\n");
  if (line_end != std::string::npos && value.find_first_not_of(" \t\r\n", line_end) == std::string::npos)
    value.resize(line_end);
  if (value.ends_with('\n')) value.pop_back();
  if (value.ends_with('\r')) value.pop_back();
  if (value.find('\0') != std::string::npos) return fault(errc::invalid_argument, reference, "contains a NUL byte");
  return value;
}

// The node has checked references, but whoever writes payloads by hand has not.
result<std::string> resolve(const std::string& reference, const std::string& folder) {
  if (reference.starts_with(in_file)) return read_secret_file(reference, folder);
  if (!reference.starts_with(in_environment)) {
    return fault(errc::invalid_argument, reference, "must be env:NAME or file:NAME");
  }
  const char* const value = std::getenv(reference.substr(in_environment.size()).c_str());
  if (value != nullptr) return std::string{value};
  return fault(errc::not_found, reference, "is not in the environment of this worker");
}

}  // namespace

result<variables> resolve_secrets(const variables& references, const std::string& folder) {
  variables found;
  for (const auto& [name, reference] : references) {
    auto value = resolve(reference, folder);
    if (!value) return value.failure();
    found.emplace_back(name, *std::move(value));
  }
  return found;
}

redactor::redactor(const variables& secrets) {
  for (const auto& [name, value] : secrets) {
    if (value.size() >= redacted_bytes_min) secrets_.push_back(value);
  }
  std::sort(secrets_.begin(), secrets_.end(),
            [](const std::string& one, const std::string& other) { return one.size() > other.size(); });
}

std::string redactor::redact(std::string_view text) const {
  std::string shown;
  hide(text, /*is_whole=*/true, shown);
  return shown;
}

std::size_t redactor::hide(std::string_view text, bool is_whole, std::string& shown) const {
  std::size_t at = 0;
  while (at < text.size()) {
    const std::string_view rest = text.substr(at);
    // A longer secret goes first, also one of which only the beginning is there yet.
    const auto found = std::find_if(secrets_.begin(), secrets_.end(), [&](const std::string& secret) {
      return rest.starts_with(secret) || (!is_whole && secret.starts_with(rest));
    });
    if (found == secrets_.end()) {
      shown += rest.front();
      ++at;
    } else if (!rest.starts_with(*found)) {
      return at;
    } else {
      shown += mask;
      at += found->size();
    }
  }
  return at;
}

std::string redactor::feed(std::string_view bytes) {
  if (secrets_.empty()) return std::string{bytes};
  pending_ += bytes;
  std::string shown;
  pending_.erase(0, hide(pending_, /*is_whole=*/false, shown));
  return shown;
}

std::string redactor::finish() {
  std::string shown = redact(pending_);
  pending_.clear();
  return shown;
}

}  // namespace hive::executor
