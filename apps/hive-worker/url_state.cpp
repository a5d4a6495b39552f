#include "apps/hive-worker/url_state.hpp"

#include <string_view>
#include <utility>

#include "base/text.hpp"

namespace hive::apps {
namespace {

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

error url_refusal(const s3_answer& answer, bool is_s3) {
  std::string text = "the server answered with " + answer.describe();
  if (answer.status >= 500 || answer.status == 429) return {errc::unavailable, text, {}};
  if (is_s3) {
    text += answer.status == 404 ? "; the URL of a folder must end with a slash"
                                 : "; check AWS_ACCESS_KEY_ID, AWS_REGION and AWS_ENDPOINT_URL_S3 on the worker";
  }
  return {errc::not_found, text, {}};
}

/// A weak ETag does not promise equal bytes, and a length alone says too little.
std::string metadata_of(const s3_answer& answer) {
  const bool is_strong = !answer.etag.empty() && !answer.etag.starts_with("W/");
  if (!is_strong && answer.last_modified.empty()) return {};
  // An ETag holds for one resource. The host and query of a redirect may differ each time, as with signed URLs.
  const std::string url = answer.final_url.substr(0, answer.final_url.find('?')) + '/';
  const std::string path = url.substr(url.find('/', url.find("//") + 2));
  return path + '\n' + answer.etag + '\n' + answer.version + '\n' + std::to_string(answer.content_length) + '\n' +
         (is_strong ? "" : answer.last_modified);
}

}  // namespace

url_reader::url_reader()
    : s3_(open_worker_s3()),
      s3_http_({s3_ ? s3_->route.trusted_pem : "", {}, /*uses_proxy_variables=*/true}),
      web_({{}, {}, /*uses_proxy_variables=*/true}) {}

void url_reader::abort() {
  s3_http_.abort();
  web_.abort();
}

result<s3_answer> url_reader::send(s3_request request, bool is_s3) {
  request.follows_redirects = !is_s3;
  if (!is_s3) return web_.send(request);
  if (!s3_->credentials) return s3_http_.send(request);
  const auto keys = s3_->credentials->current(s3_http_);
  if (!keys) return keys.failure();
  request.keys = &*keys;
  request.region = s3_->region;
  return s3_http_.send(request);
}

result<input_state> url_reader::read_object(const std::string& url, bool is_s3, bool with_content) {
  auto answer = send({"HEAD", url}, is_s3);
  s3_request get{"GET", url};
  get.on_body = [](std::string_view) { return false; };
  // Some servers refuse HEAD, and a signed URL is valid for one method only.
  if (!answer || !answer->is_success()) answer = send(get, is_s3);
  input_state state;
  if (answer && answer->is_success()) {
    state.metadata = metadata_of(*answer);
    if (!with_content) return state;
    running_hash hash;
    get.on_body = [&hash](std::string_view bytes) {
      hash.add(bytes);
      return true;
    };
    answer = send(get, is_s3);
    state.content = hash.finish();
  }
  if (!answer) return answer.failure();
  if (!answer->is_success()) return url_refusal(*answer, is_s3);
  return state;
}

result<input_state> url_reader::read_prefix(const std::string& bucket_url, const std::string& prefix) {
  constexpr int pages_max = 1'000;  // of 1,000 objects each
  constexpr std::string_view opening = "<Contents>";
  running_hash hash;
  bool has_objects = false;
  std::string token;
  for (int page = 0; page < pages_max; ++page) {
    // libcurl signs the query as it stands, so its names must be sorted.
    std::string url = bucket_url + (token.empty() ? "?" : "?continuation-token=" + percent_encoded(token) + '&');
    url += "list-type=2&prefix=" + percent_encoded(prefix);
    const auto answer = send({"GET", url}, /*is_s3=*/true);
    if (!answer) return answer.failure();
    if (!answer->is_success()) return url_refusal(*answer, /*is_s3=*/true);
    const std::string_view body = answer->body;
    if (body.find("</ListBucketResult>") == std::string_view::npos)
      return error{errc::unavailable, "the server did not answer with a whole list of objects", {}};
    for (std::size_t at = body.find(opening); at != std::string_view::npos; at = body.find(opening, at + 1)) {
      const std::string_view object = body.substr(at, body.find("</Contents>", at) - at);
      if (xml_text_of(object, "ETag").empty()) return input_state{};
      for (const char* const name : {"Key", "ETag", "Size"}) hash.add(std::string{xml_text_of(object, name)} + '\0');
      has_objects = true;
    }
    token = xml_text_of(body, "NextContinuationToken");
    if (!token.empty()) continue;
    if (!has_objects) return error{errc::not_found, "there is no object with this prefix", {}};
    return input_state{xml_text_of(body, "IsTruncated") == "true" ? "" : hash.finish(), {}};
  }
  return input_state{};
}

result<input_state> url_reader::read(const std::string& url, bool with_content) {
  constexpr std::string_view scheme = "s3://";
  if (!url.starts_with(scheme)) return read_object(url, /*is_s3=*/false, with_content);
  if (!s3_) return s3_.failure();
  const std::string path = url.substr(scheme.size());
  const std::size_t slash = path.find('/');
  if (slash != std::string::npos && !path.ends_with('/'))
    return read_object(s3_->endpoint + '/' + join(split(path, '/'), "/", percent_encoded), true, with_content);
  if (with_content)
    return error{errc::invalid_argument, "a folder in S3 is compared by its ETags; remove `fingerprint: content`", {}};
  return read_prefix(s3_->endpoint + '/' + percent_encoded(path.substr(0, slash)),
                     slash == std::string::npos ? "" : path.substr(slash + 1));
}

}  // namespace hive::apps
