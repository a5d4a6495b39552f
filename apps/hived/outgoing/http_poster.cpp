#include "apps/hived/outgoing/http_poster.hpp"

#include <algorithm>
#include <array>
#include <cstddef>
#include <map>
#include <mutex>
#include <string_view>
#include <thread>
#include <utility>

#include <curl/curl.h>
#include <unistd.h>

#include "apps/hived/outgoing/address_rules.hpp"
#include "apps/hived/outgoing/trust.hpp"

namespace hive::outgoing {
namespace {

constexpr int wait_ms = 1'000;
constexpr std::chrono::milliseconds check_timeout{2'000};
constexpr std::chrono::seconds retry_after_max{3'600};
constexpr std::size_t transfers_max = 256;
/// A body that nobody waits for is still read, so that the connection can be reused, but only within these limits.
constexpr std::size_t unread_bodies_max = 32;
constexpr std::size_t read_body_bytes_max = 1UL << 20U;
constexpr std::size_t kept_body_bytes_max = 4UL << 10U;

struct transfer {
  http_post what;
  std::function<void(http_answer)> done;  // empty once it has been called
  CURL* easy = nullptr;
  curl_slist* headers = nullptr;
  bool is_check = false;  // it ends before it connects
  bool is_unguarded = false;
  bool is_strict = false;  // one guarded address refuses the host, although it has others
  bool has_guarded_address = false;
  bool has_allowed_address = false;
  bool has_headers = false;  // of the final response
  std::size_t body_bytes = 0;
  std::string body;
  std::array<char, CURL_ERROR_SIZE> error{};

  transfer() = default;
  transfer(const transfer&) = delete;
  transfer& operator=(const transfer&) = delete;
  ~transfer() {
    if (easy != nullptr) curl_easy_cleanup(easy);
    curl_slist_free_all(headers);
  }
};

std::size_t on_header(char* data, std::size_t, std::size_t size, void* asked) {
  auto& of = *static_cast<transfer*>(asked);
  const std::string_view line{data, size};
  if (line != "\r\n" && line != "\n") return size;
  long status = 0;
  curl_easy_getinfo(of.easy, CURLINFO_RESPONSE_CODE, &status);
  of.has_headers = status >= 200;
  return size;
}

std::size_t on_body(char* data, std::size_t, std::size_t size, void* asked) {
  auto& of = *static_cast<transfer*>(asked);
  if (of.what.wants_body) of.body.append(data, std::min(size, kept_body_bytes_max - of.body.size()));
  of.body_bytes += size;
  return of.body_bytes <= read_body_bytes_max ? size : 0;
}

/// Asked with the address that the name has led to: nothing between the look and the connection can change it.
curl_socket_t open_socket(void* asked, curlsocktype, curl_sockaddr* address) {
  auto& of = *static_cast<transfer*>(asked);
  const bool is_allowed = of.is_unguarded || !is_guarded(address->addr);
  (is_allowed ? of.has_allowed_address : of.has_guarded_address) = true;
  if (!is_allowed || of.is_check) return CURL_SOCKET_BAD;
  return ::socket(address->family, address->socktype | SOCK_CLOEXEC, address->protocol);
}

void set_route(CURL* easy, const http_route& route, const std::string& ca_bundle) {
  curl_easy_setopt(easy, CURLOPT_PROXY, route.proxy.c_str());
  curl_easy_setopt(easy, CURLOPT_NOPROXY, "");
  curl_easy_setopt(easy, CURLOPT_SUPPRESS_CONNECT_HEADERS, 1L);
  set_trust(easy, route.trusted_pem, ca_bundle);
}

/// False if libcurl has no memory for it.
bool prepare(transfer& one) {
  one.easy = curl_easy_init();
  if (one.easy == nullptr) return false;
  for (const std::string& header : one.what.headers) one.headers = curl_slist_append(one.headers, header.c_str());
  const auto set = [&one](CURLoption option, auto value) { curl_easy_setopt(one.easy, option, value); };
  set(CURLOPT_URL, one.what.url.c_str());
  set(CURLOPT_PROTOCOLS_STR, "http,https");
  set(CURLOPT_PROXY, "");
  set(CURLOPT_POST, 1L);
  set(CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(one.what.body.size()));
  set(CURLOPT_POSTFIELDS, one.what.body.data());
  set(CURLOPT_HTTPHEADER, one.headers);
  set(CURLOPT_TIMEOUT_MS, static_cast<long>(one.what.timeout.count()));
  set(CURLOPT_NOSIGNAL, 1L);
  // Otherwise libcurl waits for a slow name lookup when its transfer ends, and all other transfers wait with it.
  set(CURLOPT_QUICK_EXIT, 1L);
  set(CURLOPT_FRESH_CONNECT, one.is_check ? 1L : 0L);
  set(CURLOPT_HEADERFUNCTION, on_header);
  set(CURLOPT_HEADERDATA, static_cast<void*>(&one));
  set(CURLOPT_WRITEFUNCTION, on_body);
  set(CURLOPT_WRITEDATA, static_cast<void*>(&one));
  set(CURLOPT_ERRORBUFFER, one.error.data());
  set(CURLOPT_OPENSOCKETFUNCTION, open_socket);
  set(CURLOPT_OPENSOCKETDATA, static_cast<void*>(&one));
  return true;
}

http_answer answer_of(const transfer& one, CURLcode code) {
  http_answer answer;
  long status = 0;
  curl_off_t took_us = 0;
  curl_easy_getinfo(one.easy, CURLINFO_RESPONSE_CODE, &status);
  curl_easy_getinfo(one.easy, CURLINFO_TOTAL_TIME_T, &took_us);
  answer.took = std::chrono::milliseconds(took_us / 1'000);
  if (one.has_headers) {
    curl_off_t retry_after_s = 0;
    curl_easy_getinfo(one.easy, CURLINFO_RETRY_AFTER, &retry_after_s);
    answer.status = static_cast<unsigned>(status);
    answer.retry_after = std::chrono::seconds{std::clamp<curl_off_t>(retry_after_s, 0, retry_after_max.count())};
    answer.body = one.body;
  } else if (one.has_guarded_address && (one.is_strict || !one.has_allowed_address)) {
    answer.error = "the address is local or private; to allow it, set webhooks.allow_private_addresses";
    answer.is_address_refused = true;
  } else {
    answer.error = one.error[0] != '\0' ? one.error.data() : curl_easy_strerror(code);
  }
  return answer;
}

}  // namespace

struct http_poster::state {
  state(bool private_too, http_route way) : may_be_private(private_too), route(std::move(way)) {
    static const CURLcode begun = curl_global_init(CURL_GLOBAL_DEFAULT);
    static_cast<void>(begun);
    multi = curl_multi_init();
    thread = std::jthread([this](const std::stop_token& stop) { run(stop); });
  }
  ~state() {
    thread.request_stop();
    curl_multi_wakeup(multi);
    thread.join();
    for (const auto& [easy, one] : under_way) curl_multi_remove_handle(multi, easy);
    under_way.clear();
    curl_multi_cleanup(multi);
  }
  state(const state&) = delete;
  state& operator=(const state&) = delete;

  void run(const std::stop_token& stop) {
    while (!stop.stop_requested()) {
      begin_arrived();
      int running = 0;
      curl_multi_perform(multi, &running);
      end_done();
      answer_early();
      curl_multi_poll(multi, nullptr, 0, wait_ms, nullptr);
    }
  }
  void begin_arrived() {
    std::vector<std::unique_ptr<transfer>> fresh;
    {
      const std::lock_guard lock(mutex);
      fresh.swap(arrived);
    }
    for (auto& one : fresh) {
      if (under_way.size() >= transfers_max) {
        one->done({0, "too many requests are in flight", {}});
        continue;
      }
      const bool is_prepared = prepare(*one);
      if (is_prepared && !one->is_check) set_route(one->easy, route, ca_bundle);
      if (!is_prepared || curl_multi_add_handle(multi, one->easy) != CURLM_OK) {
        one->done({0, "libcurl could not start the request", {}});
        continue;
      }
      CURL* const easy = one->easy;
      under_way.emplace(easy, std::move(one));
    }
  }
  void end_done() {
    int left = 0;
    while (const CURLMsg* const message = curl_multi_info_read(multi, &left)) {
      if (message->msg != CURLMSG_DONE) continue;
      const CURLcode code = message->data.result;
      CURL* const easy = message->easy_handle;
      const auto found = under_way.find(easy);
      const auto one = std::move(found->second);
      under_way.erase(found);
      curl_multi_remove_handle(multi, easy);
      if (one->done) one->done(answer_of(*one, code));
    }
  }
  /// The status is the answer, however long the body takes.
  void answer_early() {
    std::size_t unread = 0;
    for (auto at = under_way.begin(); at != under_way.end();) {
      transfer& one = *at->second;
      const bool is_answered = one.has_headers && !one.what.wants_body;
      if (is_answered && one.done) std::exchange(one.done, nullptr)(answer_of(one, CURLE_OK));
      if (is_answered && ++unread > unread_bodies_max) {
        curl_multi_remove_handle(multi, one.easy);
        at = under_way.erase(at);
      } else {
        ++at;
      }
    }
  }
  /// Any thread.
  void add(http_post what, bool is_check, std::function<void(http_answer)> done) {
    auto one = std::make_unique<transfer>();
    one->what = std::move(what);
    one->done = std::move(done);
    one->is_check = is_check;
    // A post through a proxy connects to the proxy, which may then choose any address of the host.
    one->is_unguarded = may_be_private || (!is_check && !route.proxy.empty());
    one->is_strict = !route.proxy.empty();
    {
      const std::lock_guard lock(mutex);
      arrived.push_back(std::move(one));
    }
    curl_multi_wakeup(multi);
  }

  const bool may_be_private;
  const http_route route;
  const std::string ca_bundle = find_ca_bundle();
  CURLM* multi = nullptr;
  std::mutex mutex;
  std::vector<std::unique_ptr<transfer>> arrived;
  std::map<CURL*, std::unique_ptr<transfer>> under_way;  // of the thread
  std::jthread thread;                                   // last: it uses the others
};

http_poster::http_poster(bool may_be_private, http_route route)
    : state_(std::make_unique<state>(may_be_private, std::move(route))) {}
http_poster::~http_poster() = default;

void http_poster::post(http_post what, std::function<void(http_answer)> done) {
  if (state_->route.proxy.empty()) return state_->add(std::move(what), false, std::move(done));
  const std::string url = what.url;
  check(url, [own = state_.get(), what = std::move(what), done = std::move(done)](std::string refusal) mutable {
    if (refusal.empty()) return own->add(std::move(what), false, std::move(done));
    done({0, std::move(refusal), {}});
  });
}

void http_poster::check(const std::string& url, std::function<void(std::string)> done) {
  if (state_->may_be_private) return done({});
  http_post what;
  what.url = url;
  what.timeout = check_timeout;
  state_->add(std::move(what), true, [done = std::move(done)](const http_answer& answer) {
    done(answer.is_address_refused ? answer.error : std::string{});
  });
}

}  // namespace hive::outgoing
