#include <algorithm>
#include <utility>
#include <vector>

#include "apps/hived/file_store/file_store.hpp"
#include "apps/hived/file_store/s3_xml.hpp"
#include "base/file_tree.hpp"
#include "base/store_names.hpp"
#include "base/text.hpp"

namespace hive::apps {
namespace {

constexpr long http_bad_request = 400;
constexpr long http_forbidden = 403;
constexpr long http_not_found = 404;
constexpr long http_insufficient_storage = 507;

/// A kind of request, and the rights that it needs.
struct s3_action {
  const char* method;
  const char* rights;
};
constexpr const char* reading_rights =
    "s3:GetObject, and s3:ListBucket, without which S3 gives this answer for an absent object too";
constexpr s3_action get_object{"GET", reading_rights};
constexpr s3_action head_object{"HEAD", reading_rights};
constexpr s3_action put_object{"PUT", "s3:PutObject"};
constexpr s3_action delete_object{"DELETE", "s3:DeleteObject"};
constexpr s3_action list_objects{"GET", "s3:ListBucket"};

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

bool is_error_document(std::string_view body) {
  return body.find("<Error") != std::string_view::npos && !xml_text_of(body, "Code").empty();
}

/// S3 confirms a write or a removal without a body. The content type says nothing: some servers call that text/html.
bool is_confirmation(const s3_answer& answer) { return answer.is_success() && trim(answer.body).empty(); }

/// Tells an object from the page of a proxy, which may have an ETag too. Not every server sends a request id.
bool looks_like_object(const s3_answer& answer) {
  if (is_error_document(answer.body)) return false;
  return answer.has_request_id || (!answer.etag.empty() && answer.content_type.ends_with("/octet-stream"));
}

/// Bytes that are right for their name are the object, whatever the headers say.
bool fits_name(const std::string& name, std::string_view bytes) {
  if (name == store_mark_name) return is_sha256_hex(trim(bytes));
  return name.starts_with(store_object_prefix(sha256_hex(bytes)));
}

/// A proxy may answer in the server's place, so a status alone never proves that an object is stored, damaged or gone.
///
/// Uses path-style URLs. libcurl 7.88 signs a query as it stands, so a query must be in canonical form already: sorted
/// by name, and with slashes escaped.
class s3_store final : public piece_store {
 public:
  s3_store(s3_address address, s3_route route, std::unique_ptr<s3_credentials> credentials)
      : address_(std::move(address)), http_(std::move(route)), credentials_(std::move(credentials)) {}

  result<void> put(const std::string& name, std::string_view bytes) override {
    const auto answer = call({put_object.method, url_of(name), "application/octet-stream", bytes});
    if (!answer) return answer.failure();
    if (is_confirmation(*answer) && !answer->etag.empty()) return {};
    if (!answer->is_success() || is_error_document(answer->body)) return refusal(put_object, *answer);
    // Some servers send no ETag.
    const auto stored = get(name);
    return stored && *stored == bytes ? result<void>{} : refusal(put_object, *answer);
  }

  result<std::string> get(const std::string& name) override {
    auto answer = call({get_object.method, url_of(name)});
    if (!answer) return answer.failure();
    if (is_absent(name, *answer)) return error{errc::not_found, "there is no object " + name, {}};
    if (!answer->is_success() || (!looks_like_object(*answer) && !fits_name(name, answer->body)))
      return refusal(get_object, *answer);
    return std::move(answer->body);
  }

  result<std::uint64_t> size_of(const std::string& name) override {
    const auto answer = call({head_object.method, url_of(name)});
    if (!answer) return answer.failure();
    // This answer has no body to say more. Callers then write or read the object.
    if (answer->status == http_not_found) return error{errc::not_found, "there is no object " + name, {}};
    if (!answer->is_success() || !looks_like_object(*answer) || answer->content_length < 0)
      return refusal(head_object, *answer);
    return static_cast<std::uint64_t>(answer->content_length);
  }

  result<std::vector<std::string>> list(const std::string& prefix) override {
    std::string url = address_.bucket_url + "?list-type=2&max-keys=" + std::to_string(names_listed_max) + "&prefix=";
    for (const char letter : address_.prefix + prefix) url += letter == '/' ? "%2F" : std::string(1, letter);
    const auto answer = call({list_objects.method, url});
    if (!answer) return answer.failure();
    if (!answer->is_success() || answer->body.find("<ListBucketResult") == std::string::npos)
      return refusal(list_objects, *answer);
    std::vector<std::string> names;
    for (const std::string& key : keys_in(answer->body)) {
      if (key.starts_with(address_.prefix + prefix)) names.push_back(key.substr(address_.prefix.size()));
    }
    return names;
  }

  result<void> remove(const std::string& name) override {
    const auto answer = call({delete_object.method, url_of(name)});
    if (!answer) return answer.failure();
    if (is_confirmation(*answer) || is_absent(name, *answer) || (answer->is_success() && is_unlisted(name))) return {};
    return refusal(delete_object, *answer);
  }

  [[nodiscard]] bool is_remote() const override { return true; }
  void abort_calls() override { http_.abort(); }

 private:
  [[nodiscard]] std::string url_of(const std::string& name) const {
    return address_.bucket_url + "/" + address_.prefix + name;
  }

  bool is_unlisted(const std::string& name) {
    const auto names = list(name);
    return names && std::ranges::find(*names, name) == names->end();
  }

  /// A 403 never counts, because the object may exist. A 404 without S3's code needs a listing that agrees.
  bool is_absent(const std::string& name, const s3_answer& answer) {
    if (answer.status != http_not_found) return false;
    const std::string code = xml_text_of(answer.body, "Code");
    return code == "NoSuchKey" || (code != "NoSuchBucket" && is_unlisted(name));
  }

  [[nodiscard]] error refusal(const s3_action& action, const s3_answer& answer) {
    std::string text = address_.bucket_url + " answered a " + action.method + " with " + answer.describe();
    const std::string code = xml_text_of(answer.body, "Code");
    if (answer.status == http_forbidden && (code.empty() || code == "AccessDenied")) {
      text += "; the keys from " + credentials_->origin() + " need " + action.rights;
    } else if (code == "AuthorizationHeaderMalformed" || code == "PermanentRedirect") {
      text += "; check files.s3_endpoint, and files.s3_region, which is " + address_.region;
    } else if (code == "RequestTimeTooSkewed") {
      text += "; check this machine's clock";
    } else if (code == "InvalidObjectState") {
      text += "; restore the object from its archive storage class";
    } else if (answer.status == http_forbidden || code.ends_with("Token")) {
      text += "; check the keys from " + credentials_->origin();
      if (const auto keys = credentials_->current(http_); keys && keys->is_cut_at_space)
        text += ", where the text after the space is ignored: a secret key must have no spaces";
    } else if (code.empty() && (answer.is_success() || answer.status == http_not_found)) {
      text += ", but not as an S3 server does; check files.s3_endpoint, and any proxy in front of the server";
    }
    return {answer.status == http_insufficient_storage ? errc::resource_exhausted : errc::unavailable, text, {}};
  }

  /// If the keys are refused and there are newer ones, tries once more with those.
  result<s3_answer> call(const s3_request& request) {
    const auto keys = credentials_->current(http_);
    if (!keys) return keys.failure();
    auto answer = send_signed(request, *keys);
    // An expired session token gets a 400.
    if (!answer || (answer->status != http_forbidden && answer->status != http_bad_request)) return answer;
    credentials_->note_refusal(*keys);
    const auto newer = credentials_->current(http_);
    if (!newer || *newer == *keys) return answer;
    return send_signed(request, *newer);
  }

  result<s3_answer> send_signed(s3_request request, const s3_keys& keys) {
    request.keys = &keys;
    request.region = address_.region;
    auto answer = http_.send(request);
    if (answer) return answer;
    return error{errc::unavailable, "cannot reach " + address_.bucket_url + ": " + answer.failure().message, {}};
  }

  const s3_address address_;
  s3_http http_;
  const std::unique_ptr<s3_credentials> credentials_;
};

}  // namespace

std::shared_ptr<piece_store> make_s3_store(s3_address address, s3_route route,
                                           std::unique_ptr<s3_credentials> credentials) {
  return std::make_shared<s3_store>(std::move(address), std::move(route), std::move(credentials));
}

}  // namespace hive::apps
