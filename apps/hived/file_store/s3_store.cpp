#include <curl/curl.h>

#include <array>
#include <atomic>
#include <mutex>
#include <utility>
#include <vector>

#include "apps/hived/file_store/file_store.hpp"
#include "apps/hived/outgoing/trust.hpp"
#include "base/file_tree.hpp"
#include "base/utf8.hpp"

namespace hive::apps {
namespace {

constexpr long s3_connect_seconds = 5;
/// A transfer is given up after this long below 1 KiB/s.
constexpr long s3_stall_seconds = 20;
constexpr long http_not_found = 404;
constexpr long http_insufficient_storage = 507;

using curl_handle = std::unique_ptr<CURL, decltype(&curl_easy_cleanup)>;
using curl_headers = std::unique_ptr<curl_slist, decltype(&curl_slist_free_all)>;

struct s3_answer {
  long status = 0;
  std::string body;
  curl_off_t content_length = -1;
};

/// Keeps one byte more than a piece has, which is enough for the hash to differ.
std::size_t keep_body(char* data, std::size_t, std::size_t size, void* into) {
  auto& body = *static_cast<std::string*>(into);
  body.append(data, std::min(size, piece_bytes_max + 1 - body.size()));
  return size;
}

int is_aborted(void* flag, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
  return *static_cast<const std::atomic<bool>*>(flag) ? 1 : 0;
}

/// "AccessDenied" of an S3 error document.
std::string error_code_in(std::string_view body) {
  constexpr std::string_view opening = "<Code>";
  constexpr std::size_t code_bytes_max = 64;
  const std::size_t at = body.find(opening);
  if (at == std::string_view::npos) return {};
  body = body.substr(at + opening.size(), code_bytes_max);
  return " " + as_utf8(std::string{body.substr(0, body.find('<'))});
}

/// The keys in a ListObjectsV2 document. Those of a store have no character that XML escapes.
std::vector<std::string> keys_in(std::string_view body) {
  constexpr std::string_view opening = "<Key>";
  std::vector<std::string> keys;
  for (std::size_t at = body.find(opening); at != std::string_view::npos; at = body.find(opening)) {
    body.remove_prefix(at + opening.size());
    keys.emplace_back(body.substr(0, body.find('<')));
  }
  return keys;
}

/// Uses path-style URLs. libcurl 7.88 signs a query as it stands, so a query must be in canonical form already: sorted
/// by name, and with slashes escaped.
class s3_store final : public piece_store {
 public:
  explicit s3_store(s3_address address) : address_(std::move(address)) { curl_global_init(CURL_GLOBAL_DEFAULT); }

  result<void> put(const std::string& name, std::string_view bytes) override {
    const auto answer = call("PUT", url_of(name), bytes);
    if (!answer) return answer.failure();
    return answer->status / 100 == 2 ? result<void>{} : refusal("PUT", *answer);
  }

  result<std::string> get(const std::string& name) override {
    auto answer = call("GET", url_of(name), {});
    if (!answer) return answer.failure();
    if (answer->status == http_not_found) return error{errc::not_found, "there is no object " + name, {}};
    if (answer->status / 100 != 2) return refusal("GET", *answer);
    return std::move(answer->body);
  }

  result<std::uint64_t> size_of(const std::string& name) override {
    const auto answer = call("HEAD", url_of(name), {});
    if (!answer) return answer.failure();
    if (answer->status == http_not_found) return error{errc::not_found, "there is no object " + name, {}};
    if (answer->status / 100 != 2 || answer->content_length < 0) return refusal("HEAD", *answer);
    return static_cast<std::uint64_t>(answer->content_length);
  }

  result<std::vector<std::string>> list(const std::string& prefix) override {
    std::string url = address_.bucket_url + "?list-type=2&max-keys=" + std::to_string(names_listed_max) + "&prefix=";
    for (const char letter : address_.prefix + prefix) url += letter == '/' ? "%2F" : std::string(1, letter);
    const auto answer = call("GET", url, {});
    if (!answer) return answer.failure();
    if (answer->status / 100 != 2) return refusal("GET", *answer);
    std::vector<std::string> names;
    for (const std::string& key : keys_in(answer->body)) {
      if (key.starts_with(address_.prefix + prefix)) names.push_back(key.substr(address_.prefix.size()));
    }
    return names;
  }

  result<void> remove(const std::string& name) override {
    const auto answer = call("DELETE", url_of(name), {});
    if (!answer) return answer.failure();
    return answer->status / 100 == 2 || answer->status == http_not_found ? result<void>{} : refusal("DELETE", *answer);
  }

  [[nodiscard]] bool is_remote() const override { return true; }
  void abort_calls() override { is_aborted_ = true; }

 private:
  [[nodiscard]] std::string url_of(const std::string& name) const {
    return address_.bucket_url + "/" + address_.prefix + name;
  }

  [[nodiscard]] error refusal(const std::string& method, const s3_answer& answer) const {
    return {answer.status == http_insufficient_storage ? errc::resource_exhausted : errc::unavailable,
            address_.bucket_url + " answered a " + method + " with status " + std::to_string(answer.status) +
                error_code_in(answer.body),
            {}};
  }

  /// Handles are reused, because each keeps its connection.
  curl_handle take_handle() {
    const std::lock_guard lock(mutex_);
    if (idle_.empty()) return {curl_easy_init(), curl_easy_cleanup};
    curl_handle handle = std::move(idle_.back());
    idle_.pop_back();
    return handle;
  }

  void set_connection(CURL* easy) {
    const auto set = [easy](CURLoption option, auto value) { curl_easy_setopt(easy, option, value); };
    set(CURLOPT_PROTOCOLS_STR, "http,https");
    set(CURLOPT_PROXY, "");
    set(CURLOPT_NOSIGNAL, 1L);
    // Otherwise a call that has timed out or was aborted still waits for its name lookup.
    set(CURLOPT_QUICK_EXIT, 1L);
    set(CURLOPT_CONNECTTIMEOUT, s3_connect_seconds);
    set(CURLOPT_LOW_SPEED_LIMIT, 1024L);
    set(CURLOPT_LOW_SPEED_TIME, s3_stall_seconds);
    set(CURLOPT_NOPROGRESS, 0L);
    set(CURLOPT_XFERINFOFUNCTION, is_aborted);
    set(CURLOPT_XFERINFODATA, static_cast<void*>(&is_aborted_));
    set(CURLOPT_AWS_SIGV4, ("aws:amz:" + address_.region + ":s3").c_str());
    set(CURLOPT_USERNAME, address_.access_key.c_str());
    set(CURLOPT_PASSWORD, address_.secret_key.c_str());
    curl_blob trusted{address_.trusted_pem.data(), address_.trusted_pem.size(), CURL_BLOB_NOCOPY};
    if (!address_.trusted_pem.empty()) {
      set(CURLOPT_CAINFO_BLOB, &trusted);
    } else if (!ca_bundle_.empty()) {
      set(CURLOPT_CAINFO, ca_bundle_.c_str());
    }
  }

  result<s3_answer> call(const std::string& method, const std::string& url, std::string_view bytes) {
    curl_handle handle = take_handle();
    if (!handle) return error{errc::unavailable, "libcurl cannot be started", {}};
    const auto set = [&handle](CURLoption option, auto value) { curl_easy_setopt(handle.get(), option, value); };
    set_connection(handle.get());
    const curl_headers headers{curl_slist_append(nullptr, ("x-amz-content-sha256: " + sha256_hex(bytes)).c_str()),
                               curl_slist_free_all};
    s3_answer answer;
    std::array<char, CURL_ERROR_SIZE> why{};
    if (method == "PUT") {
      curl_slist_append(headers.get(), "Content-Type: application/octet-stream");
      set(CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(bytes.size()));
      set(CURLOPT_POSTFIELDS, bytes.data());
    }
    if (method == "HEAD") set(CURLOPT_NOBODY, 1L);
    set(CURLOPT_CUSTOMREQUEST, method.c_str());
    set(CURLOPT_URL, url.c_str());
    set(CURLOPT_HTTPHEADER, headers.get());
    set(CURLOPT_WRITEFUNCTION, keep_body);
    set(CURLOPT_WRITEDATA, static_cast<void*>(&answer.body));
    set(CURLOPT_ERRORBUFFER, why.data());
    const CURLcode code = curl_easy_perform(handle.get());
    curl_easy_getinfo(handle.get(), CURLINFO_RESPONSE_CODE, &answer.status);
    curl_easy_getinfo(handle.get(), CURLINFO_CONTENT_LENGTH_DOWNLOAD_T, &answer.content_length);
    curl_easy_reset(handle.get());
    if (code != CURLE_OK) {
      return error{
          errc::unavailable,
          "cannot reach " + address_.bucket_url + ": " + (why.front() != '\0' ? why.data() : curl_easy_strerror(code)),
          {}};
    }
    const std::lock_guard lock(mutex_);
    idle_.push_back(std::move(handle));
    return answer;
  }

  s3_address address_;
  const std::string ca_bundle_ = outgoing::find_ca_bundle();
  std::atomic<bool> is_aborted_{false};
  std::mutex mutex_;
  std::vector<curl_handle> idle_;
};

}  // namespace

std::shared_ptr<piece_store> make_s3_store(s3_address address) {
  return std::make_shared<s3_store>(std::move(address));
}

}  // namespace hive::apps
