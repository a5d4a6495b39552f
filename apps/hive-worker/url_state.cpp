#include "apps/hive-worker/url_state.hpp"

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "apps/hived/file_store/s3_xml.hpp"
#include "base/file_tree.hpp"
#include "base/text.hpp"

namespace hive::apps {
namespace {

constexpr std::string_view s3_scheme = "s3://";

/// The node's messages name its settings, which a worker does not have.
result<s3_access> open_worker_s3() {
  auto access = open_s3_access({}, /*is_file_store=*/false);
  if (access || !access.failure().field.starts_with("files.")) return access;
  const bool is_for_tokens = access.failure().field == "files.s3_sts_endpoint";
  return error{errc::invalid_argument,
               is_for_tokens ? "set AWS_ENDPOINT_URL_STS on the worker, to the URL of the token service"
                             : "on the worker, set AWS_REGION to the bucket's region, such as eu-west-1, or "
                               "AWS_ENDPOINT_URL_S3 for a server outside AWS",
               {}};
}

bool may_pass(const s3_answer& answer) { return answer.status >= 500 || answer.status == 429; }

bool is_moved(const s3_answer& answer) { return answer.status == 301 || answer.status == 308; }

/// Follows only permanent redirects, which are the server's own statement of where a resource is. It
/// follows up to 10, and none from https to http.
result<s3_answer> follow_moves(s3_http& web, s3_request request) {
  constexpr int moves_max = 10;
  for (int moves = 0;; ++moves) {
    auto answer = web.send(request);
    if (!answer) return answer;
    answer->is_redirected = moves > 0;
    const std::string& next = answer->next_url;
    const bool is_allowed =
        next.starts_with("https://") || (next.starts_with("http://") && request.url.starts_with("http://"));
    if (!is_moved(*answer) || !is_allowed || moves == moves_max) return answer;
    request.url = next;
  }
}

bool has_strong_etag(const s3_answer& answer) { return !answer.etag.empty() && !answer.etag.starts_with("W/"); }

/// A weak ETag does not promise equal bytes, and a length alone says too little.
std::string metadata_of(const s3_answer& answer) {
  const bool is_strong = has_strong_etag(answer);
  if (!is_strong && answer.last_modified.empty()) return {};
  // An ETag holds for one resource. The host and query of a redirect may differ each time, as with signed URLs.
  const std::string url = answer.final_url.substr(0, answer.final_url.find('?')) + '/';
  const std::string path = url.substr(url.find('/', url.find("//") + 2));
  return path + '\n' + answer.etag + '\n' + answer.version + '\n' + std::to_string(answer.content_length) + '\n' +
         (is_strong ? "" : answer.last_modified);
}

/// Why a validator may stay the same when the data changes; empty if it does not.
std::string why_weak(const s3_answer& answer) {
  // RFC 9110, section 8.8.2.2, with the margin of RFC 7232 for a server that has several clocks.
  constexpr std::chrono::seconds strong_age{60};
  if (has_strong_etag(answer) || answer.unmodified_for >= strong_age) return {};
  return "it has no strong ETag, and no Last-Modified time that is over a minute old";
}

input_state state_of_object(s3_answer answer) {
  if (answer.etag == R"("")") answer.etag.clear();
  input_state state{metadata_of(answer), {}};
  if (const std::string why = why_weak(answer); !why.empty()) state.why_unknown = why + "; set `fingerprint: content`";
  if (state.metadata.empty()) return state;
  const bool is_strong = has_strong_etag(answer);
  state.data = sha256_bytes(answer.etag + '\n' + answer.version + '\n' + (is_strong ? "" : answer.last_modified));
  if (is_strong) state.guarded = state.data;
  // A validator holds for one resource, and another host or query may name another one.
  if (answer.is_redirected) state.guarded = answer.final_url + '\n' + state.fingerprinted_text();
  return state;
}

/// Why a web server's answer says nothing about the data, which a step may still get with its own credentials. A
/// temporary redirect may lead to a sign-on page, whose validators do not speak for the URL that has led to it.
std::string why_untrusted(const external_input& input, const s3_answer& answer) {
  const bool is_refused = !answer.is_success() && !may_pass(answer);
  if (is_refused && is_moved(answer)) return "it redirects too often, or to a less secure protocol; declare its target";
  if (is_refused && answer.status / 100 == 3)
    return "it redirects temporarily, perhaps to a sign-on page; declare its target";
  if (is_refused)
    return "the server answered with " + answer.describe() + " to a request without credentials; check the URL";
  const bool is_page = answer.is_success() && answer.content_type.starts_with("text/html");
  if (is_page && answer.is_redirected && name_in_location(answer.final_url) != name_in_location(input.location))
    return "it redirects to a web page with another name, which may be a sign-on page; declare its target";
  return {};
}

struct listed_object {
  std::string modified;  // in ISO 8601, so it sorts as text
  std::string digest;
};

input_state state_of_prefix(std::string metadata, std::vector<listed_object> objects) {
  constexpr std::size_t late_objects_max = 1'000;
  input_state state{std::move(metadata), {}};
  running_hash times;
  for (const listed_object& object : objects) times.add(object.modified + '\0');
  state.guarded = state.metadata + times.finish();
  state.data.assign(objects.front().digest.size(), '\0');
  std::stable_sort(objects.begin(), objects.end(),
                   [](const listed_object& one, const listed_object& other) { return one.modified < other.modified; });
  for (const listed_object& object : objects) {
    state.data_before_additions.push_back(state.data);
    mix_digest(state.data, object.digest);
  }
  // An upload in parts has the time of its start, so a single new object need not be the newest.
  for (std::size_t i = objects.size() - std::min(objects.size(), late_objects_max); i < objects.size(); ++i)
    mix_digest(state.data_before_additions.emplace_back(state.data), objects[i].digest);
  return state;
}

/// The name goes into a host name and a signature.
bool is_region_name(std::string_view text) {
  constexpr std::size_t bytes_max = 64;
  return !text.empty() && text.size() <= bytes_max &&
         text.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") == std::string_view::npos;
}

using listing_clock = std::chrono::steady_clock;

/// The latest listing of a prefix, while readers wait for one.
struct shared_listing {
  std::timed_mutex mutex;  // held during a listing
  listing_clock::time_point began;
  std::optional<result<input_state>> state;
};

/// What this process remembers from one reader to the next. Thread-safe.
class s3_memory {
 public:
  static s3_memory& instance() {
    static s3_memory memory;
    return memory;
  }

  std::string region_of(const std::string& bucket, const std::string& standard) {
    const std::lock_guard lock{mutex_};
    const auto found = regions_.find(bucket);
    return found == regions_.end() ? standard : found->second;
  }

  void set_region(const std::string& bucket, const std::string& region) {
    const std::lock_guard lock{mutex_};
    if (regions_.size() >= entries_max) regions_.clear();
    regions_[bucket] = region;
  }

  std::shared_ptr<shared_listing> listing_of(const std::string& url) {
    const std::lock_guard lock{mutex_};
    std::erase_if(listings_, [](const auto& entry) { return entry.second.expired(); });
    auto listing = listings_[url].lock();
    if (!listing) listings_[url] = listing = std::make_shared<shared_listing>();
    return listing;
  }

 private:
  static constexpr std::size_t entries_max = 1'000;
  std::mutex mutex_;
  std::map<std::string, std::string> regions_;
  std::map<std::string, std::weak_ptr<shared_listing>> listings_;
};

}  // namespace

url_reader::url_reader()
    : s3_(open_worker_s3()),
      s3_http_({s3_ ? s3_->route.trusted_pem : "", {}, /*uses_proxy_variables=*/true}),
      web_({{}, {}, /*uses_proxy_variables=*/true}) {}

void url_reader::abort() {
  is_aborted_ = true;
  s3_http_.abort();
  web_.abort();
}

error url_reader::refusal_of(const s3_answer& answer, bool is_s3) {
  std::string text = "the server answered with " + answer.describe();
  if (answer.retry_after.count() > 0) text += ", and asks to wait " + std::to_string(answer.retry_after.count()) + " s";
  auto longest = asked_delay_.load();
  while (longest < answer.retry_after && !asked_delay_.compare_exchange_weak(longest, answer.retry_after)) {
  }
  if (may_pass(answer)) return {errc::unavailable, text, {}};
  if (is_s3) {
    text += answer.status == 404 ? "; the URL of a folder must end with a slash"
                                 : "; check AWS_ACCESS_KEY_ID, AWS_REGION and AWS_ENDPOINT_URL_S3 on the worker";
  }
  return {errc::not_found, text, {}};
}

result<s3_answer> url_reader::send(s3_request request, const std::string& bucket) {
  request.honors_retry_after = true;
  if (bucket.empty()) return follow_moves(web_, std::move(request));
  const std::string region = s3_memory::instance().region_of(bucket, s3_->region);
  auto answer = send_to_region(request, bucket, region);
  const bool is_misdirected = answer && (answer->status == 301 || answer->status == 400);
  if (!is_misdirected || answer->bucket_region == region || !is_region_name(answer->bucket_region)) return answer;
  s3_memory::instance().set_region(bucket, answer->bucket_region);
  return send_to_region(std::move(request), bucket, answer->bucket_region);
}

result<s3_answer> url_reader::send_to_region(s3_request request, const std::string& bucket, const std::string& region) {
  // The host never comes from an answer, and an endpoint that the user has chosen stays.
  const std::string regional = s3_->endpoint == aws_endpoint("s3", s3_->region) ? aws_endpoint("s3", region) : "";
  request.url = (regional.empty() ? s3_->endpoint : regional) + '/' + percent_encoded(bucket) + request.url;
  if (!s3_->credentials) return s3_http_.send(request);
  const auto keys = s3_->credentials->current(s3_http_);
  if (!keys) return keys.failure();
  request.keys = &*keys;
  request.region = region;
  return s3_http_.send(request);
}

result<input_state> url_reader::read_object(const std::string& url, const std::string& bucket,
                                            const external_input& input) {
  s3_request head{"HEAD", url};
  auto answer = send(head, bucket);
  s3_request get = head;
  get.method = "GET";
  get.on_body = [](std::string_view) { return false; };
  // Some servers refuse HEAD, and a signed URL is valid for one method only.
  if (!answer || (!answer->is_success() && answer->retry_after.count() == 0)) answer = send(get, bucket);
  input_state state;
  if (answer && answer->is_success()) state = state_of_object(*answer);
  if (answer && answer->is_success() && input.is_by_content) {
    running_hash hash;
    get.on_body = [&hash](std::string_view bytes) {
      hash.add(bytes);
      return true;
    };
    answer = send(get, bucket);
    state.content = hash.finish();
  }
  if (!answer) return answer.failure();
  if (std::string why = bucket.empty() ? why_untrusted(input, *answer) : ""; !why.empty()) {
    state = {};
    state.why_unknown = why + ", or pass it as a string to an uncached step that downloads it as an output";
  } else if (!answer->is_success()) {
    return refusal_of(*answer, /*is_s3=*/!bucket.empty());
  }
  return state;
}

result<input_state> url_reader::read_prefix(const std::string& bucket, const std::string& prefix) {
  constexpr int pages_max = 1'000;  // of 1,000 objects each
  running_hash hash;
  std::vector<listed_object> objects;
  std::string token;
  for (int page = 0; page < pages_max; ++page) {
    // libcurl signs the query as it stands, so its names must be sorted.
    std::string url = token.empty() ? "?" : "?continuation-token=" + percent_encoded(token) + '&';
    url += "list-type=2&prefix=" + percent_encoded(prefix);
    const auto answer = send({"GET", url}, bucket);
    if (!answer) return answer.failure();
    if (!answer->is_success()) return refusal_of(*answer, /*is_s3=*/true);
    const auto listing = read_s3_listing(answer->body);
    if (!listing) return error{errc::unavailable, "the server did not answer with a whole list of objects", {}};
    for (const s3_listing::object& object : listing->objects) {
      if (object.etag.empty()) return input_state{};
      const std::string facts = object.key + '\0' + object.etag + '\0' + object.size + '\0';
      hash.add(facts);
      objects.push_back({object.last_modified, sha256_bytes(facts)});
    }
    token = listing->next_token;
    if (!token.empty()) continue;
    if (objects.empty()) return error{errc::not_found, "there is no object with this prefix", {}};
    if (listing->is_truncated) break;
    return state_of_prefix(hash.finish(), std::move(objects));
  }
  return input_state{};
}

result<input_state> url_reader::read(const external_input& input) {
  const std::string& url = input.location;
  if (!url.starts_with(s3_scheme)) return read_object(url, /*bucket=*/{}, input);
  if (!s3_) return s3_.failure();
  const std::size_t slash = std::min(url.find('/', s3_scheme.size()), url.size());
  const std::string bucket = url.substr(s3_scheme.size(), slash - s3_scheme.size());
  const std::string key = url.substr(std::min(slash + 1, url.size()));
  if (bucket.empty()) return error{errc::invalid_argument, "the URL names no bucket", {}};
  if (!is_s3_prefix(url)) return read_object('/' + join(split(key, '/'), "/", percent_encoded), bucket, input);
  if (input.is_by_content)
    return error{errc::invalid_argument, "a folder in S3 is compared by its ETags; remove `fingerprint: content`", {}};
  return share_prefix(bucket, key);
}

result<input_state> url_reader::share_prefix(const std::string& bucket, const std::string& prefix) {
  const auto asked = listing_clock::now();
  const auto listing = s3_memory::instance().listing_of(bucket + '/' + prefix);
  std::unique_lock lock{listing->mutex, std::defer_lock};
  while (!lock.try_lock_for(std::chrono::milliseconds{100})) {
    if (is_aborted_) return error{errc::unavailable, "the check was stopped", {}};
  }
  // An older listing could miss a change that the reader's command has seen.
  if (listing->state && listing->began > asked) return *listing->state;
  const auto began = listing_clock::now();
  auto state = read_prefix(bucket, prefix);
  if (is_aborted_) return state;
  listing->began = began;
  listing->state = state;
  return state;
}

}  // namespace hive::apps
