#include "apps/hived/file_store/s3_http.hpp"

#include <curl/curl.h>

#include <algorithm>
#include <array>
#include <utility>

#include "apps/hived/file_store/s3_xml.hpp"
#include "apps/hived/outgoing/trust.hpp"
#include "base/file_tree.hpp"
#include "base/hex_text.hpp"
#include "base/random.hpp"
#include "base/text.hpp"
#include "base/utf8.hpp"

namespace hive::apps {
namespace {

constexpr long s3_connect_seconds = 5;
/// A transfer is given up after this long below 1 KiB/s.
constexpr long s3_stall_seconds = 20;
constexpr std::uint64_t first_retry_pause_ms = 50;
/// No retry begins later than this, so that a page of a check still ends within a client's timeout.
constexpr std::chrono::seconds retry_time_max{4};
constexpr int asked_waits_max = 3;
constexpr std::chrono::seconds asked_wait_time_max{60};
constexpr std::array<long, 5> passing_statuses{429, 500, 502, 503, 504};

using curl_headers = std::unique_ptr<curl_slist, decltype(&curl_slist_free_all)>;

struct body_sink {
  CURL* easy;
  const s3_request& request;
  std::string& body;
  bool has_enough = false;
};

/// Keeps one byte more than a piece has, which is enough for the hash to differ.
std::size_t keep_body(char* data, std::size_t, std::size_t size, void* into) {
  auto& sink = *static_cast<body_sink*>(into);
  long status = 0;
  curl_easy_getinfo(sink.easy, CURLINFO_RESPONSE_CODE, &status);
  if (sink.request.on_body && status / 100 == 2) {
    sink.has_enough = !sink.request.on_body({data, size});
  } else {
    sink.body.append(data, std::min(size, piece_bytes_max + 1 - sink.body.size()));
  }
  return sink.has_enough ? 0 : size;
}

int is_aborted(void* flag, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
  return *static_cast<const std::atomic<bool>*>(flag) ? 1 : 0;
}

/// libcurl signs all of them.
curl_headers headers_of(const s3_request& request) {
  curl_slist* list = nullptr;
  const auto add = [&list](const std::string& line) { list = curl_slist_append(list, line.c_str()); };
  if (!request.content_type.empty()) add("Content-Type: " + std::string{request.content_type});
  if (request.keys != nullptr) {
    add("x-amz-content-sha256: " + sha256_hex(request.body));
    if (!request.keys->session_token.empty()) add("x-amz-security-token: " + request.keys->session_token);
  }
  return {list, curl_slist_free_all};
}

/// Of the response; empty if it has no such header.
std::string header_of(CURL* easy, const char* name) {
  curl_header* header = nullptr;
  return curl_easy_header(easy, name, 0, CURLH_HEADER, -1, &header) == CURLHE_OK ? header->value : "";
}

}  // namespace

std::string s3_answer::describe() const {
  constexpr std::size_t code_bytes_max = 64;
  const std::string code = as_utf8(xml_text_of(body, "Code").substr(0, code_bytes_max));
  return "status " + std::to_string(status) + (code.empty() ? "" : " " + code);
}

std::string percent_encoded(std::string_view text) {
  constexpr std::string_view unreserved = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._~";
  std::string value;
  for (const char letter : text) {
    if (unreserved.find(letter) != std::string_view::npos) {
      value += letter;
    } else {
      value.append("%").append(to_upper(to_hex(static_cast<unsigned char>(letter), 2)));
    }
  }
  return value;
}

s3_http::s3_http(s3_route route) : route_(std::move(route)), ca_bundle_(outgoing::find_ca_bundle()) {
  curl_global_init(CURL_GLOBAL_DEFAULT);
}

result<s3_answer> s3_http::send(const s3_request& request) {
  const auto deadline = std::chrono::steady_clock::now() + retry_time_max;
  int asked_waits = 0;
  std::chrono::seconds asked_time_left = asked_wait_time_max;
  for (std::uint64_t pause_ms = first_retry_pause_ms;; pause_ms *= 2) {
    auto answer = send_once(request);
    if (!answer || std::ranges::find(passing_statuses, answer->status) == passing_statuses.end()) return answer;
    if (const auto asked = answer->retry_after; request.honors_retry_after && asked.count() > 0) {
      if (++asked_waits > asked_waits_max || asked > asked_time_left || !pause_for(asked)) return answer;
      asked_time_left -= asked;
      continue;
    }
    // The random part keeps threads and members from coming back together.
    const std::chrono::milliseconds time{static_cast<std::int64_t>(pause_ms - system_random() % (pause_ms / 4))};
    if (std::chrono::steady_clock::now() + time > deadline || !pause_for(time)) return answer;
  }
}

void s3_http::abort() {
  const std::lock_guard lock(mutex_);
  is_aborted_ = true;
  aborted_.notify_all();
}

bool s3_http::pause_for(std::chrono::milliseconds time) {
  std::unique_lock lock(mutex_);
  return !aborted_.wait_for(lock, time, [this] { return is_aborted_.load(); });
}

s3_http::handle s3_http::take_handle() {
  const std::lock_guard lock(mutex_);
  if (idle_.empty()) return {curl_easy_init(), curl_easy_cleanup};
  handle taken = std::move(idle_.back());
  idle_.pop_back();
  return taken;
}

void s3_http::set_connection(void* easy) {
  const auto set = [easy](CURLoption option, auto value) { curl_easy_setopt(easy, option, value); };
  set(CURLOPT_PROTOCOLS_STR, "http,https");
  if (!route_.uses_proxy_variables) {
    set(CURLOPT_PROXY, route_.proxy.c_str());
    set(CURLOPT_NOPROXY, "");
  }
  set(CURLOPT_NOSIGNAL, 1L);
  // Otherwise a call that has timed out or was aborted still waits for its name lookup.
  set(CURLOPT_QUICK_EXIT, 1L);
  set(CURLOPT_CONNECTTIMEOUT, s3_connect_seconds);
  set(CURLOPT_LOW_SPEED_LIMIT, 1024L);
  set(CURLOPT_LOW_SPEED_TIME, s3_stall_seconds);
  set(CURLOPT_NOPROGRESS, 0L);
  set(CURLOPT_XFERINFOFUNCTION, is_aborted);
  set(CURLOPT_XFERINFODATA, static_cast<void*>(&is_aborted_));
  outgoing::set_trust(easy, route_.trusted_pem, ca_bundle_);
}

result<s3_answer> s3_http::send_once(const s3_request& request) {
  handle easy = take_handle();
  if (!easy) return error{errc::unavailable, "libcurl cannot be started", {}};
  const auto set = [&easy](CURLoption option, auto value) { curl_easy_setopt(easy.get(), option, value); };
  set_connection(easy.get());
  if (request.keys != nullptr) {
    set(CURLOPT_AWS_SIGV4, ("aws:amz:" + std::string{request.region} + ":s3").c_str());
    set(CURLOPT_USERNAME, request.keys->access_key.c_str());
    set(CURLOPT_PASSWORD, request.keys->secret_key.c_str());
  }
  if (!request.content_type.empty()) {
    set(CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request.body.size()));
    set(CURLOPT_POSTFIELDS, request.body.data());
  }
  if (request.keys == nullptr) set(CURLOPT_USERAGENT, "hive");  // some web servers refuse a request without one
  if (request.method == "HEAD") set(CURLOPT_NOBODY, 1L);
  const curl_headers headers = headers_of(request);
  s3_answer answer;
  body_sink sink{easy.get(), request, answer.body};
  std::array<char, CURL_ERROR_SIZE> why{};
  set(CURLOPT_CUSTOMREQUEST, request.method.c_str());
  set(CURLOPT_URL, request.url.c_str());
  set(CURLOPT_HTTPHEADER, headers.get());
  set(CURLOPT_WRITEFUNCTION, keep_body);
  set(CURLOPT_WRITEDATA, static_cast<void*>(&sink));
  set(CURLOPT_ERRORBUFFER, why.data());
  const CURLcode code = curl_easy_perform(easy.get());
  curl_off_t content_length = -1;
  curl_easy_getinfo(easy.get(), CURLINFO_RESPONSE_CODE, &answer.status);
  curl_easy_getinfo(easy.get(), CURLINFO_CONTENT_LENGTH_DOWNLOAD_T, &content_length);
  answer.content_length = content_length;
  answer.content_type = to_lower(header_of(easy.get(), "Content-Type"));
  answer.etag = header_of(easy.get(), "ETag");
  answer.version = header_of(easy.get(), "x-amz-version-id");
  answer.last_modified = header_of(easy.get(), "Last-Modified");
  if (const auto modified = curl_getdate(answer.last_modified.c_str(), nullptr); modified >= 0) {
    const auto date = curl_getdate(header_of(easy.get(), "Date").c_str(), nullptr);
    answer.unmodified_for = std::chrono::seconds{std::max(date, modified) - modified};
  }
  const char* final_url = nullptr;
  curl_easy_getinfo(easy.get(), CURLINFO_EFFECTIVE_URL, &final_url);
  answer.final_url = final_url != nullptr ? final_url : request.url;
  answer.has_request_id = !header_of(easy.get(), "x-amz-request-id").empty();
  const char* next_url = nullptr;
  curl_easy_getinfo(easy.get(), CURLINFO_REDIRECT_URL, &next_url);
  if (next_url != nullptr) answer.next_url = next_url;
  answer.bucket_region = header_of(easy.get(), "x-amz-bucket-region");
  curl_off_t retry_after = 0;  // libcurl turns a date into seconds from now
  curl_easy_getinfo(easy.get(), CURLINFO_RETRY_AFTER, &retry_after);
  if (retry_after > 0 && (answer.status == 429 || answer.status == 503))
    answer.retry_after = std::chrono::seconds{retry_after};
  curl_easy_reset(easy.get());
  if (code != CURLE_OK && !sink.has_enough)
    return error{errc::unavailable, why.front() != '\0' ? why.data() : curl_easy_strerror(code), {}};
  const std::lock_guard lock(mutex_);
  idle_.push_back(std::move(easy));
  return answer;
}

}  // namespace hive::apps
