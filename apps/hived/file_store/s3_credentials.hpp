#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "apps/hived/file_store/s3_http.hpp"
#include "base/result.hpp"

namespace hive::apps {

/// A source of keys, which may change while the node runs. Thread-safe, and every call may block.
class s3_credentials {
 public:
  s3_credentials() = default;
  s3_credentials(const s3_credentials&) = delete;
  s3_credentials& operator=(const s3_credentials&) = delete;
  virtual ~s3_credentials() = default;

  /// The keys for the next request; unavailable if there are none.
  virtual result<s3_keys> current(s3_http& http) = 0;
  /// Call when the server has refused these keys. current() may then return other ones.
  virtual void note_refusal(const s3_keys& /*keys*/) {}
  /// Where the keys come from, for messages.
  [[nodiscard]] virtual std::string origin() const = 0;
};

/// Whether the text can be a key or a token: it is not empty, and has only printable ASCII characters without spaces.
bool is_credential_text(std::string_view text);

std::unique_ptr<s3_credentials> make_fixed_credentials(s3_keys keys, std::string origin);

/// Reads the file now, after each refusal, and otherwise at most once a second. While it is unreadable or malformed,
/// its last keys stay in use. invalid_argument if it has no keys now.
result<std::unique_ptr<s3_credentials>> open_keys_file(const std::string& path);

struct web_identity {
  std::string sts_url;
  std::string token_file;
  std::string role_arn;  // empty: the service chooses by the token, as MinIO can
  std::string session_name;
};

/// Exchanges the token for temporary keys with AssumeRoleWithWebIdentity: for the first request, and again once half of
/// their lifetime has passed. Reads the token's file each time.
std::unique_ptr<s3_credentials> make_web_identity_credentials(web_identity identity);

}  // namespace hive::apps
