#include "apps/hived/outgoing/http_poster.hpp"

#include <array>
#include <cstddef>
#include <map>
#include <mutex>
#include <thread>
#include <utility>

#include <curl/curl.h>
#include <unistd.h>

#include "apps/hived/outgoing/address_rules.hpp"

namespace hive::outgoing {
namespace {

constexpr int wait_ms = 1'000;

struct transfer {
  http_post what;
  std::function<void(http_answer)> done;
  CURL* easy = nullptr;
  curl_slist* headers = nullptr;
  bool may_be_private = false;
  bool is_private = false;  // the address was, and might not be
  std::array<char, CURL_ERROR_SIZE> error{};

  transfer() = default;
  transfer(const transfer&) = delete;
  transfer& operator=(const transfer&) = delete;
  ~transfer() {
    if (easy != nullptr) curl_easy_cleanup(easy);
    curl_slist_free_all(headers);
  }
};

std::size_t skip_body(char*, std::size_t size, std::size_t count, void*) { return size * count; }

/// Asked with the address that the name has led to: nothing between the look and the connection can change it.
curl_socket_t open_socket(void* asked, curlsocktype, curl_sockaddr* address) {
  auto& of = *static_cast<transfer*>(asked);
  if (!of.may_be_private && is_private(address->addr)) {
    of.is_private = true;
    return CURL_SOCKET_BAD;
  }
  return ::socket(address->family, address->socktype | SOCK_CLOEXEC, address->protocol);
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
  set(CURLOPT_WRITEFUNCTION, skip_body);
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
  if (code == CURLE_OK) {
    answer.status = static_cast<unsigned>(status);
  } else if (one.is_private) {
    answer.error = "the address is local or private; to allow it, set webhooks.allow_private_addresses";
  } else {
    answer.error = one.error[0] != '\0' ? one.error.data() : curl_easy_strerror(code);
  }
  return answer;
}

}  // namespace

struct http_poster::state {
  explicit state(bool private_too) : may_be_private(private_too) {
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
      if (!prepare(*one) || curl_multi_add_handle(multi, one->easy) != CURLM_OK) {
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
      one->done(answer_of(*one, code));
    }
  }

  const bool may_be_private;
  CURLM* multi = nullptr;
  std::mutex mutex;
  std::vector<std::unique_ptr<transfer>> arrived;
  std::map<CURL*, std::unique_ptr<transfer>> under_way;  // of the thread
  std::jthread thread;                                   // last: it uses the others
};

http_poster::http_poster(bool may_be_private) : state_(std::make_unique<state>(may_be_private)) {}
http_poster::~http_poster() = default;

void http_poster::post(http_post what, std::function<void(http_answer)> done) {
  auto one = std::make_unique<transfer>();
  one->what = std::move(what);
  one->done = std::move(done);
  one->may_be_private = state_->may_be_private;
  {
    const std::lock_guard lock(state_->mutex);
    state_->arrived.push_back(std::move(one));
  }
  curl_multi_wakeup(state_->multi);
}

}  // namespace hive::outgoing
