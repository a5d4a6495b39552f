#include "apps/hived/file_store/s3_credentials.hpp"

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <mutex>
#include <optional>
#include <system_error>
#include <utility>

#include <spdlog/logger.h>

#include "apps/hived/file_store/s3_xml.hpp"
#include "base/small_file.hpp"
#include "base/text.hpp"
#include "base/text_file.hpp"
#include "base/time_text.hpp"
#include "base/utf8.hpp"
#include "base/wall_clock.hpp"
#include "config/logging.hpp"

namespace hive::apps {
namespace {

using std::chrono::steady_clock;

/// Of a keys file or a token's file.
constexpr std::size_t credential_bytes_max = 64UL << 10U;
constexpr std::string_view session_token_prefix = "session_token=";
constexpr std::chrono::seconds keys_file_pause{1};
constexpr std::chrono::milliseconds renewal_pause_min{1'000};
/// A missing right looks like revoked keys, and must not flood the token service.
constexpr std::chrono::seconds forced_renewal_pause{30};
/// AWS issues keys for at most this long.
constexpr std::int64_t key_lifetime_ms_max = 12LL * 3600 * 1000;

/// Ignores other words after the first. The token cannot follow a second colon, because a secret may contain one.
std::optional<s3_keys> parse_keys(std::string_view text) {
  const auto words = split_words(text, " \t\r\n\v\f");
  if (words.empty()) return std::nullopt;
  const std::string_view pair = words.front();
  const std::size_t colon = pair.find(':');
  if (colon == 0 || colon == std::string_view::npos || colon + 1 == pair.size()) return std::nullopt;
  s3_keys keys{std::string{pair.substr(0, colon)}, std::string{pair.substr(colon + 1)}, {}};
  const auto first_line = split_words(split_words(text, "\r\n").front(), " \t");
  keys.is_cut_at_space = first_line.size() > 1 && !first_line[1].starts_with(session_token_prefix);
  for (const std::string_view word : words) {
    if (word.starts_with(session_token_prefix)) keys.session_token = word.substr(session_token_prefix.size());
  }
  return keys;
}

/// The failure's message begins with the path.
result<s3_keys> read_keys_file(const std::string& path) {
  const auto bytes = read_small_file(path, credential_bytes_max);
  if (!bytes) return bytes.failure();
  const auto text = decode_text_file(*bytes);
  if (!text) return error{errc::invalid_argument, path + " " + text.failure().message, {}};
  auto keys = parse_keys(*text);
  if (!keys) return error{errc::invalid_argument, path + " must begin with the line ACCESS_KEY:SECRET_KEY", {}};
  return *std::move(keys);
}

class fixed_credentials final : public s3_credentials {
 public:
  fixed_credentials(s3_keys keys, std::string origin) : keys_(std::move(keys)), origin_(std::move(origin)) {}

  result<s3_keys> current(s3_http&) override { return keys_; }
  [[nodiscard]] std::string origin() const override { return origin_; }

 private:
  const s3_keys keys_;
  const std::string origin_;
};

class file_credentials final : public s3_credentials {
 public:
  file_credentials(std::string path, s3_keys keys) : path_(std::move(path)), keys_(std::move(keys)) {
    std::error_code unknown;
    is_rereadable_ = std::filesystem::is_regular_file(path_, unknown);
  }

  result<s3_keys> current(s3_http&) override {
    // One thread reads. The others do not wait for it.
    if (const std::unique_lock reading(reading_mutex_, std::try_to_lock); reading && steady_clock::now() >= read_at_)
      read_again();
    const std::lock_guard lock(mutex_);
    return keys_;
  }

  void note_refusal(const s3_keys&) override {
    const std::lock_guard reading(reading_mutex_);
    read_again();
  }

  [[nodiscard]] std::string origin() const override { return path_; }

 private:
  /// Call with reading_mutex_ held.
  void read_again() {
    if (!is_rereadable_) return;
    auto keys = read_keys_file(path_);
    read_at_ = steady_clock::now() + keys_file_pause;
    if (!keys && was_readable_)
      config::logger("files")->warn("keeping the previous S3 keys file={}: {}", path_, keys.failure().message);
    was_readable_ = keys.has_value();
    if (!keys || *keys == keys_) return;
    config::logger("files")->info("the S3 keys have changed file={}", path_);
    const std::lock_guard lock(mutex_);
    keys_ = *std::move(keys);
  }

  const std::string path_;
  bool is_rereadable_ = false;  // opening a pipe again would block
  std::mutex reading_mutex_;    // guards the next two members
  steady_clock::time_point read_at_;
  bool was_readable_ = true;
  std::mutex mutex_;
  s3_keys keys_;  // written under both mutexes
};

class web_identity_credentials final : public s3_credentials {
 public:
  explicit web_identity_credentials(web_identity identity) : identity_(std::move(identity)) {}

  result<s3_keys> current(s3_http& http) override {
    // One thread renews. The others wait for it only if they have no keys to go on with.
    std::unique_lock renewing(renewal_mutex_, std::try_to_lock);
    if (!renewing) {
      if (auto keys = held_keys()) return keys;
      renewing.lock();
    }
    if (is_renewal_due()) keep(exchange_token(http));
    return held_keys();
  }

  void note_refusal(const s3_keys& keys) override {
    const std::lock_guard lock(mutex_);
    const auto now = steady_clock::now();
    if (keys != held_.keys || now < may_force_at_) return;
    renew_at_ = now;
    may_force_at_ = now + forced_renewal_pause;
  }

  [[nodiscard]] std::string origin() const override { return "the token service " + identity_.sts_url; }

 private:
  struct temporary_keys {
    s3_keys keys;
    steady_clock::time_point expires_at;
  };

  bool is_renewal_due() {
    const std::lock_guard lock(mutex_);
    return steady_clock::now() >= renew_at_;
  }

  result<s3_keys> held_keys() {
    const std::lock_guard lock(mutex_);
    if (steady_clock::now() < held_.expires_at) return held_.keys;
    return error{errc::unavailable, "cannot get S3 keys: " + failure_, {}};
  }

  /// After a failure too, the next try comes when half of the remaining time has passed.
  void keep(result<temporary_keys> issued) {
    const std::lock_guard lock(mutex_);
    const auto now = steady_clock::now();
    if (issued) {
      held_ = *std::move(issued);
    } else {
      failure_ = issued.failure().message;
      if (now < held_.expires_at) config::logger("files")->warn("cannot renew the S3 keys: {}", failure_);
    }
    renew_at_ = now + std::max<steady_clock::duration>(renewal_pause_min, (held_.expires_at - now) / 2);
  }

  [[nodiscard]] result<temporary_keys> exchange_token(s3_http& http) const {
    const auto text = read_small_file(identity_.token_file, credential_bytes_max);
    const std::string token{text ? trim(*text) : ""};
    if (token.empty())
      return error{errc::unavailable, identity_.token_file + " is unreadable, empty or larger than 64 KiB", {}};
    std::string form = "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleSessionName=" +
                       percent_encoded(identity_.session_name) + "&WebIdentityToken=" + percent_encoded(token);
    if (!identity_.role_arn.empty()) form += "&RoleArn=" + percent_encoded(identity_.role_arn);
    const auto answer = http.send({"POST", identity_.sts_url, "application/x-www-form-urlencoded", form});
    if (!answer) return error{errc::unavailable, "cannot reach " + origin() + ": " + answer.failure().message, {}};
    return answer->is_success() ? read_keys(answer->body) : refusal(*answer, token);
  }

  [[nodiscard]] result<temporary_keys> read_keys(std::string_view document) const {
    const auto text_of = [document](std::string_view name) { return xml_text_of(document, name); };
    s3_keys keys{text_of("AccessKeyId"), text_of("SecretAccessKey"), text_of("SessionToken")};
    const auto expiry_ms = parse_time(text_of("Expiration"));
    if (!expiry_ms || !is_credential_text(keys.access_key) || !is_credential_text(keys.secret_key) ||
        !is_credential_text(keys.session_token))
      return error{errc::unavailable, origin() + " answered without valid keys; check files.s3_sts_endpoint", {}};
    const std::chrono::milliseconds lifetime{std::min(*expiry_ms - wall_clock_ms(), key_lifetime_ms_max)};
    if (lifetime <= renewal_pause_min)
      return error{errc::unavailable, origin() + " answered with expired keys; check this machine's clock", {}};
    return temporary_keys{std::move(keys), steady_clock::now() + lifetime};
  }

  /// Clients see this text, so it leaves out an explanation that quotes the token.
  [[nodiscard]] error refusal(const s3_answer& answer, std::string_view token) const {
    constexpr std::size_t explanation_bytes_max = 300;
    constexpr std::size_t quote_bytes = 16;
    const std::string explanation = xml_text_of(answer.body, "Message");
    std::string text = origin() + " answered with " + answer.describe();
    if (!explanation.empty() && explanation.find(token.substr(0, quote_bytes)) == std::string_view::npos)
      text += ": " + as_utf8(join(
                         split_words(std::string_view{explanation}.substr(0, explanation_bytes_max), " \t\r\n"), " "));
    return {errc::unavailable, text, {}};
  }

  const web_identity identity_;
  std::mutex renewal_mutex_;  // held while the token service is asked
  std::mutex mutex_;          // guards the members below
  temporary_keys held_;
  std::string failure_ = "they have expired";
  steady_clock::time_point renew_at_;
  steady_clock::time_point may_force_at_;
};

}  // namespace

bool is_credential_text(std::string_view text) {
  return !text.empty() && text.size() <= credential_bytes_max &&
         std::ranges::all_of(text, [](unsigned char letter) { return letter > ' ' && letter <= '~'; });
}

std::unique_ptr<s3_credentials> make_fixed_credentials(s3_keys keys, std::string origin) {
  return std::make_unique<fixed_credentials>(std::move(keys), std::move(origin));
}

result<std::unique_ptr<s3_credentials>> open_keys_file(const std::string& path) {
  auto keys = read_keys_file(path);
  if (!keys)
    return error{errc::invalid_argument, "files.s3_keys_file: " + keys.failure().message, "files.s3_keys_file"};
  return std::unique_ptr<s3_credentials>{std::make_unique<file_credentials>(path, *std::move(keys))};
}

std::unique_ptr<s3_credentials> make_web_identity_credentials(web_identity identity) {
  return std::make_unique<web_identity_credentials>(std::move(identity));
}

}  // namespace hive::apps
