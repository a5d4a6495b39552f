#include "metrics/page_server.hpp"

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <deque>
#include <exception>
#include <mutex>
#include <string_view>
#include <thread>
#include <utility>

#include "metrics/gzip.hpp"
#include "wire/http/server.hpp"

namespace hive::metrics {
namespace {

constexpr const char* content_type = "text/plain; charset=utf-8";
/// Shorter texts fit into one packet anyway.
constexpr std::size_t gzip_bytes_min = 1024;

/// Whether `field` (Accept-Encoding) takes gzip; "gzip;q=0" does not.
bool takes_gzip(std::string_view field) {
  const auto at = field.find("gzip");
  if (at == std::string_view::npos) return false;
  const auto end = std::min(field.find(',', at), field.size());
  std::string rest(field.substr(at + 4, end - at - 4));
  std::erase(rest, ' ');
  return !rest.starts_with(";q=0") || rest.find_first_of("123456789") != std::string::npos;
}

http::answer plain(page_answer said) {
  return {said.status, content_type, std::move(said.text), {{"Cache-Control", "no-store"}}};
}

http::answer ask(const page& asked) {
  try {
    return plain(asked.answer());
  } catch (const std::exception& problem) {
    return plain({500, std::string("internal error: ") + problem.what() + "\n"});
  }
}

http::answer ask_packed(const page& asked) {
  auto made = ask(asked);
  auto packed = made.body.size() < gzip_bytes_min ? std::string{} : gzip(made.body);
  if (packed.empty()) return made;
  made.body = std::move(packed);
  made.headers.push_back({"Content-Encoding", "gzip"});
  return made;
}

/// A thread that does one thing after the other.
class worker_thread {
 public:
  ~worker_thread() {
    {
      const std::lock_guard lock(mutex_);
      is_over_ = true;
    }
    changed_.notify_one();
    thread_.join();
  }

  void add(std::function<void()> work) {
    {
      const std::lock_guard lock(mutex_);
      waiting_.push_back(std::move(work));
    }
    changed_.notify_one();
  }

 private:
  void run() {
    std::unique_lock lock(mutex_);
    while (true) {
      changed_.wait(lock, [this] { return is_over_ || !waiting_.empty(); });
      if (is_over_) return;
      const auto next = std::move(waiting_.front());
      waiting_.pop_front();
      lock.unlock();
      next();
      lock.lock();
    }
  }

  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<std::function<void()>> waiting_;
  bool is_over_ = false;
  std::thread thread_{[this] { run(); }};  // last: it uses the others
};

}  // namespace

struct page_server::state {
  state(std::vector<page> pages_served, page_limits limits_set) : pages(std::move(pages_served)), limits(limits_set) {}

  [[nodiscard]] std::string list_of_pages() const {
    std::string text = "there is no such page; there are:\n";
    for (const auto& one : pages) text += one.path + "\n";
    return text;
  }

  void handle(const http::request& request, const http::exchange_ptr& exchange) {
    const auto asked =
        std::find_if(pages.begin(), pages.end(), [&](const page& one) { return one.path == request.path; });
    if (asked == pages.end()) return exchange->answer(plain({404, list_of_pages()}));
    if (request.method != "GET" && request.method != "HEAD") {
      auto refusal = plain({405, "only GET and HEAD\n"});
      refusal.headers.push_back({"Allow", "GET, HEAD"});
      return exchange->answer(std::move(refusal));
    }
    if (asked->is_brief) return exchange->answer(ask(*asked));
    ask_worker(*asked, takes_gzip(request.header("Accept-Encoding")), exchange);
  }

  /// The first of the worker's answer and the timer is sent.
  void ask_worker(const page& asked, bool takes_packed, const http::exchange_ptr& exchange) {
    if (waiting >= limits.waiting_max) return exchange->answer(plain({503, "too many ask for this page at once\n"}));
    ++waiting;
    exchange->answer_after(limits.answer, plain({503, "the node did not answer in time\n"}));
    worker.add([this, &asked, takes_packed, exchange] {
      auto made = takes_packed ? ask_packed(asked) : ask(asked);
      --waiting;
      exchange->answer(std::move(made));
    });
  }

  const std::vector<page> pages;
  const page_limits limits;
  std::atomic<std::size_t> waiting{0};
  worker_thread worker;
  std::unique_ptr<http::server> server;  // first to end: it uses the others
};

page_server::page_server(std::unique_ptr<state> made) : state_(std::move(made)) {}
page_server::~page_server() = default;

std::uint16_t page_server::port() const { return state_->server->port(); }

void page_server::handle(const http::request& request, const http::exchange_ptr& exchange) const {
  state_->handle(request, exchange);
}

result<std::unique_ptr<page_server>> page_server::open(const std::string& host, std::uint16_t port,
                                                       std::vector<page> pages, page_limits limits) {
  http::limits of_server;
  of_server.connections_max = limits.connections_max;
  of_server.header_bytes_max = limits.header_bytes_max;
  of_server.body_bytes_max = 0;
  of_server.idle = of_server.header = limits.request;
  of_server.transfer = limits.transfer;
  auto made = std::make_unique<state>(std::move(pages), limits);
  auto server = http::server::open(
      host, port,
      [pages_of = made.get()](const http::request& request, const http::exchange_ptr& exchange) {
        pages_of->handle(request, exchange);
      },
      of_server);
  if (!server) {
    error failure = server.failure();
    failure.field = "node.metrics_listen";
    return failure;
  }
  made->server = std::move(*server);
  return std::unique_ptr<page_server>(new page_server(std::move(made)));
}

}  // namespace hive::metrics
