#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.hpp"

namespace hive::apps {

struct s3_keys {
  std::string access_key;
  std::string secret_key;
  std::string session_token;     // empty, unless the keys are temporary
  bool is_cut_at_space = false;  // more text followed the secret key on its line

  bool operator==(const s3_keys&) const = default;
};

/// How to reach and verify the S3 server and the token service.
struct s3_route {
  std::string trusted_pem;            // CA certificates; empty: the system's bundle
  std::string proxy;                  // a URL; empty: connect directly
  bool uses_proxy_variables = false;  // https_proxy and the like decide instead of `proxy`
};

struct s3_request {
  std::string method;
  std::string url;
  std::string_view content_type = {};  // empty: the request has no body
  std::string_view body = {};
  const s3_keys* keys = nullptr;  // null: the request is not signed
  std::string_view region = {};
  /// Gets the body of a successful answer, which is then not kept. Returns false to do without the rest.
  std::function<bool(std::string_view)> on_body = {};
  bool honors_retry_after = false;  // waits as the server asks, up to 3 times and 60 s in all
};

struct s3_answer {
  long status = 0;
  std::string body;  // at most one byte more than a piece has
  std::int64_t content_length = -1;
  std::string content_type;
  std::string etag;
  std::string version;  // x-amz-version-id
  std::string last_modified;
  /// From Last-Modified to Date, both by the server's clock; 0 unless it has sent both.
  std::chrono::seconds unmodified_for{};
  std::string final_url;               // after redirects
  bool has_request_id = false;         // x-amz-request-id
  bool is_redirected = false;          // set by a caller that follows redirects
  std::string next_url;                // where a redirect leads
  std::string bucket_region;           // x-amz-bucket-region
  std::chrono::seconds retry_after{};  // only with status 429 or 503

  [[nodiscard]] bool is_success() const { return status / 100 == 2; }
  /// "status 403 AccessDenied"
  [[nodiscard]] std::string describe() const;
};

/// The text as a value in a query or form, or as one segment of a URL's path.
std::string percent_encoded(std::string_view text);

/// Sends blocking requests, and reuses connections. By default it follows no redirects, and ignores proxy environment
/// variables. Thread-safe.
class s3_http {
 public:
  explicit s3_http(s3_route route);

  /// Repeats the request for about 3 s while the server is overloaded or has an internal error. unavailable, with only
  /// the reason as its message, if there is no answer.
  result<s3_answer> send(const s3_request& request);
  /// Makes the requests under way, and all later ones, fail soon.
  void abort();

 private:
  using handle = std::unique_ptr<void, void (*)(void*)>;

  result<s3_answer> send_once(const s3_request& request);
  handle take_handle();
  void set_connection(void* easy);
  /// False if abort() has ended the pause.
  bool pause_for(std::chrono::milliseconds time);

  s3_route route_;
  const std::string ca_bundle_;
  std::atomic<bool> is_aborted_{false};
  std::mutex mutex_;
  std::condition_variable aborted_;
  std::vector<handle> idle_;  // each keeps its connection
};

}  // namespace hive::apps
